"""Speed on one machine, beside other programs."""

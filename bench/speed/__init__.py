"""Speed on one machine, compared with other programs."""

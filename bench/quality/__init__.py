"""Quality of the models, beside other programs."""

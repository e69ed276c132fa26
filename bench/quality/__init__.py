"""Quality of the models, compared with other programs."""

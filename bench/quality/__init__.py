"""Quality of the models, compared with other programs and with recorded results."""

"""The cost of a change to hogwild, and the published figures."""

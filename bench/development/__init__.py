"""The cost of a change to hogwild."""

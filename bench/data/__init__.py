"""Generates or reads the data of the benchmarks."""

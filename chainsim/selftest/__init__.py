"""Measurements of chainsim itself: the benchmark and the acceptance goals."""

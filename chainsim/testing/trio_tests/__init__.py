"""Runs a cluster on trio's clock, for tests whose own tasks await the simulated parties."""

"""Describes a scenario's settings, and whether a change to them helped, for comparisons of runs."""

"""Runs many seeds, locally or on a cluster, and collects their outcomes."""

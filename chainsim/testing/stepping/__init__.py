"""Advances a cluster's simulation in steps, and collects what has happened in it."""

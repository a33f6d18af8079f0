"""Answers planning questions by running scenarios: variations, capacity, costs and failover."""

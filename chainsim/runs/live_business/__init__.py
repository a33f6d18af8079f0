"""Adds transactions to a running simulation, for the dashboard and the test kit."""

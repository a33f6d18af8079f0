"""Condenses the table of settlements to totals whose size doesn't grow with its rows."""

"""Finds the rows of a table that would be counted twice: totals, subtotals and copies."""

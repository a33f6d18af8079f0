"""Reads who holds what at the start of a run.

A *register* (``balances``) has a row for each holding. A list of ``participants`` has a row for
each institution, and a column for each asset.
"""

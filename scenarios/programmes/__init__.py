"""Programmes of issues: auctions that repeat, with a new series each time."""

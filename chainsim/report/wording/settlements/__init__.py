"""Describes what happened to a run's money: totals, obligations, credit, failures and delays."""

"""Exports a run's ledger: databases, tables, double-entry books and reports to authorities."""

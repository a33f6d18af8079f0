"""Business from public pilots, written as contracts that read the ledger or govern a series."""

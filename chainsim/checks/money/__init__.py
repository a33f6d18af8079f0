"""Properties of balances, settlement and authority, recomputed from receipts."""

"""The values that the ledger stores and returns: records, receipts, replies and result codes."""

"""Imports the data files of a scenario: bids, latencies, holidays, balances and transactions.

``sheets`` decodes a file into rows of cells, ``formats`` parses numbers and dates, ``table`` finds
the header and records, and ``kinds`` converts them to scenario values. ``references`` and
``substitution`` insert those values before validation. Imported values thus get the same checks as
inline ones, and a resolved scenario no longer depends on the files.
"""

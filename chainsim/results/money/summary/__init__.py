"""Condenses the table of settlements to values whose size doesn't grow with the number of rows.

``totals`` sums it by asset and party into ``values``, and ``subjects`` by coupon, auction or series
into ``obligations``; ``wording`` and ``row_wording`` describe those. ``market`` reads auctions and
queues from the receipts into ``market_values``.
"""

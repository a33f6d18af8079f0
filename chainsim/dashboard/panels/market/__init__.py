"""The five boxes of the market view: tokens, holders, contracts, what is due, and the latest deals.

``boxes`` has what they share: pages, tables and small charts. ``drawing.grid`` gives their places.
"""

"""``chainsim attack``: shows what a coalition of dishonest validators could do to a market.

For each goal, such as halting the ledger, it plans an attack (``plans.py``) and simulates it
(``demonstration.py``). It also tries what their keys alone permit (``powers.py``). See README.md.
"""

"""Programmes of issues: auctions that repeat, with a new series each time.

Loading expands an auction with ``repeat`` into one auction and one series for each issue, so
nothing later knows of repetition. An entry of ``genesis.series`` with a copy's id, such as
``BILL-02``, overrides its fields, and can give it a ``name`` or an ``isin``.

Each auction is held ``settlement_days`` business days before it settles, so a holiday can bring an
auction forward.
"""

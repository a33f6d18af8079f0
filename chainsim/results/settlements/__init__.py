"""The table of settlements: a row for every planned, owed or executed movement of value.

Every statement about late, failed or moved money is a query on this table. ``table`` builds it from
three sources: the register of ``results.obligations``, the payments that ``requested`` reads from
the chain, and the steps that ``planned`` and ``sales`` find only in the plan. ``baseline`` joins it
with the table of the run without faults. ``totals`` condenses it and the figures of ``liquidity``
to the ``values`` that the summary stores, and ``wording`` describes those.
"""

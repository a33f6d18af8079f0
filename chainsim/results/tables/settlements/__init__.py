"""The table of settlements: a row for every planned, owed or executed movement of value.

Every statement about late, failed or moved money is a query on this table. ``movement`` defines the
rows, and ``rows`` derives them from the chain and the scenario's plan. ``deadlines`` decides when
each was due and whether it settled by then, and ``table`` collects the result.
"""

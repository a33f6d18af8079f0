"""The table of settlements: a row for every planned, owed or executed movement of value.

Every statement about late, failed or moved money is a query on this table. ``rows`` derives each
``movement`` from the chain and the plan, ``deadlines`` decides when it was due and whether it
settled by then, and ``table`` collects the result.
"""

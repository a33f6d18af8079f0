"""The table of settlements: a row for every planned, owed or executed movement of value.

Every statement about late, failed or moved money is a query on this table. ``rows`` derives each
``movement`` from the chain and the plan, ``clock`` and ``deadlines`` decide when it was due and
whether it settled by then, and ``table`` collects the result. ``baseline`` joins the table with
that of the run without faults, and ``impact`` sums the difference. ``overtime`` finds the
``extension`` of the day that was used or needed. ``summary`` condenses a table to the
values that a run stores, and describes them. ``running`` reads the table during a run.
"""

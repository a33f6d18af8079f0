"""Reads a published series of prices, yields or exchange rates for the workload ``prices``.

``layout`` finds the dates and the column of values, ``periods`` parses dates such as "2020-Q1",
``meaning`` decides what the numbers stand for, and ``values`` converts the rows. Start there.
"""

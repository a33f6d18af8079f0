"""The benchmark behind ``chainsim bench``, which measures the speed of chainsim itself.

A *row* is one measurement, and one line of the printed table. ``catalogue`` lists the rows,
``runner`` runs each in a subprocess, ``measure`` times it, and ``table`` prints it.

Each row reports its cost in CPU time. The JSON also gives it as a multiple of one event of an empty
event loop, but that loop's speed varies too much to compare versions by it.
"""

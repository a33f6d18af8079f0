"""The benchmark behind ``chainsim bench``; ``catalogue`` lists its rows.

Each row reports its cost in CPU time. The JSON also gives it as a multiple of one event of an empty
event loop, but that loop's speed varies too much to compare versions by it.

``runner`` runs each row in a subprocess, ``measure`` times it, and ``table`` prints it.
"""

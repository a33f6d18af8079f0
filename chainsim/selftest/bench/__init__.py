"""The benchmark behind ``chainsim bench``; ``catalogue`` lists its rows.

Each row reports its cost in CPU time and in events of an empty event loop, which the same process
times just before. The second figure is comparable between machines.
"""

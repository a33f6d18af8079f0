"""The benchmark behind ``chainsim bench``; ``catalogue`` lists its rows.

Each row reports its cost in CPU time, and as a multiple of one event of an empty event loop that
the same process has just timed. The second figure is comparable between machines.
"""

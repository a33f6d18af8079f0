"""The service periods: when the network served its clients, and why not at other times.

``periods`` has the values that summary, dashboard and report read. ``quorum`` follows processes and
links, ``saturation`` follows late requests and queues, and ``tracker`` combines them with the gaps
between results.
"""

"""The service periods: when the network served its clients, and why not at other times.

``periods`` has the values that summary, dashboard and report read. ``quorum`` follows processes and
links, ``absences`` the clients' own faults, and ``saturation`` late requests and queues.
``tracker`` combines them with the gaps between results.
"""

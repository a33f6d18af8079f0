"""The service periods: when the network served its clients, and why not at other times.

``periods`` has the values that summary, dashboard and report read. ``tracker`` defines and
builds them from ``blockages``, ``gaps``, the clients' own ``absences``, and ``saturation``.
"""

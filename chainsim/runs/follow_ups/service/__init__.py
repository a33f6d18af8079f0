"""Measures a network's uptime under a run's faults, whatever the run's own traffic was.

Most outages show only while a request waits: an idle network doesn't notice that its leader is
dead. So the *probe* simulates the same network and faults again, without the run's business
(``network``). Its one client, the *monitor*, keeps a request waiting (``monitor``). Start at
``probe``, which turns what the monitor met into periods of service.

A monitor in the run itself would be cheaper, but would change what it measures. It would get a dead
leader replaced before the users' requests arrive, and so hide their waits.
"""

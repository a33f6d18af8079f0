"""Measures a network's uptime under a run's faults, even if the run sent no request then.

Most outages show only while a request waits: an idle network doesn't notice that its leader is
dead. So the *probe* simulates the same network and faults again, without the run's business
(``network``). Its one client, the *monitor*, keeps a request waiting (``monitor``). Start at
``probe``, which turns what the monitor met into periods of service.

A monitor in the run itself would be cheaper, but would change what it measures. It would get a dead
leader replaced before the users' requests arrive, and so hide their waits.

The probe is one user, so other traffic can give a somewhat longer outage. Time-outs and the timer
of STATUS start with the first request that waits, and a repair comes at one of their ticks. Also,
a validator resends only after a peer's second STATUS. The probe's validators have sent one while
idle, but those that have been busy ever since they booted need one more tick.

Where leaders take turns, sparse traffic meets fewer outages than the probe. A turn passes with each
block, so the monitor's own requests bring a dead validator's next turn about. On an idle chain, a
request meets that turn either always or never, depending on the height at which the chain rests.
"""

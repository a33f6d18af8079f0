"""Finds the highest value of a setting at which a limit holds and the network keeps up.

For example, it finds the highest rate of payments in "100/s..4000/s" with ``finality_p99 <= 1s``.
Values are strings such as "400/s". Each value is tried by simulating a steady load.

The *backlog* is the requests that are due but not yet final. If the rate is too high, the backlog
grows, and the *rate served* is what still gets through. An overload that serves far less than the
network could serve before is a *collapse*.

The search has two steps:

1. Find a candidate. In general, this is a ``bisection`` with short runs. A search for a rate under
   a limit on latency has a shortcut, the ``prediction`` of the candidate from the rate served in an
   overload. It takes large steps, so the lowest rate that failed may be 35 % above the result.
2. The ``confirmation`` tries the candidate in a longer run, and lowers it until such a run passes.
   After a bisection, the load lasts ten times as long as the scenario's. After a prediction, it has
   at least 2,000 requests and lasts at least eight times their latency.

A short ``probe`` may rule out a rate, but the result has always passed the scenario's whole load.

Start at ``search``, which joins these steps. Both use ``trials`` to decide whether a value passes.
The result is a safe value, not a measured maximum; ``confirmation`` explains its margins.

The search also reports the bottleneck, such as the CPU, at the lowest value that fails. If the
network fell behind there, further runs verify the bottleneck (``runs/follow_ups/loads/relief.py``).

The search runs no simulation itself. Its steps are generators, which yield each run as a function
and are sent its result. So the caller can make the runs in any process.
"""

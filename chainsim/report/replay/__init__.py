"""Replays a recorded run to collect data that its report needs and its summary lacks.

That is single messages, CPU work and events over time. ``observed.observe`` is the entry point.

A browser can't redraw all messages of a large run smoothly. So the diagram then shows a sample, and
names the incomplete types. Sampling changes no other figure. A very large run is not replayed to
its end, but drawn from its trace, so its report lacks bytes, losses and CPU work.
"""

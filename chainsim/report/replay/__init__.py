"""Replays a recorded run to collect data that its report needs and its summary lacks.

That is single messages, CPU work and events over time. ``observed.observe`` is the entry point.

A browser can't redraw all messages of a large run smoothly. So the diagram then shows a sample, and
names the incomplete types. Sampling changes no other figure. A long run may have stored this data.
If a very large one has not, it is drawn from its trace, without bytes, losses and CPU work.
"""

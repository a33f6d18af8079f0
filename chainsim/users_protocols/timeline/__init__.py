"""The *timeline* of a run, with which users debug a protocol: a list of *steps*, each of which is
an event at a validator together with that validator's reaction.

- ``steps`` defines the entries.
- ``collector`` builds them from a run's trace, and ``stored`` reads saved ones.
- ``causes`` ranks the steps by how well they explain a failure.
- ``selection`` picks the steps to show, and ``view`` prints them.
"""

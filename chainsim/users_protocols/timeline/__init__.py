"""The *timeline* of a run, with which users debug a protocol: a list of *steps*, each of which is
an event at a validator together with that validator's reaction.

- ``steps`` defines the entries.
- ``collector`` builds them from a run's trace, and ``stored`` reads saved ones.
- ``violation`` finds the steps at which a check failed, and ``causes`` ranks the others by how well
  they explain that.
- ``selection`` picks the steps to show, and ``view`` prints them.
"""

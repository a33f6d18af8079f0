"""Builds and executes the run of a scenario, records it, and replays it.

Start at ``build``. Its ``Simulation`` plays a scenario (``play``), makes any further simulations
(``follow_ups``), and returns the result. ``folder_writing.recorded`` does that for a command, and
writes the run's folder, from which ``replay`` repeats the run. Each folder's ``__init__.py`` says
what it adds.
"""

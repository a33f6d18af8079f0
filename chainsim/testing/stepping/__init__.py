"""Advances the simulation behind a test's ``Cluster`` in steps, and collects what has happened in
it, so that the test can inspect it between steps."""

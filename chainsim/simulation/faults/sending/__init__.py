"""Carries out the fault ``send-message``, which hands validators a message that a test has made.

Signatures and digests depend on the seed, and on everything that shrinking changes. So a scenario
stores a *recipe* for the message (``recipes``), which names true messages of the run (``archive``).
``courier`` follows the recipe, and delivers the result.
"""

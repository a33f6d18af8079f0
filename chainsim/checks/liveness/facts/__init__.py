"""Describes a stall of an opaque protocol by what was observed, without guessing its cause.

``collector`` follows the run. After a failure, ``messages``, ``timers`` and ``claims`` derive the
values of ``chainsim.checks.stall_facts`` from the validators' steps; ``wording`` makes sentences.
"""

"""The phases that turn a scenario file into a valid ``Scenario``; ``scenarios.loader`` calls them.

The folders ``reading``, ``converting``, ``checking`` and ``warning`` run in that order, and each
has its entry points in ``phase.py``. Before the last phase, ``slips`` refuses the values that were
probably not meant. Several phases use the other folders: ``cross_field_rules`` finds errors that
involve several fields, ``user_notation`` rewrites amounts and dates, and ``programmes`` expands
auctions that repeat. ``examples`` has the files that are shown below errors.
"""

"""The stages that turn a scenario file into a valid ``Scenario``; ``scenarios.loader`` calls them.

The folders ``stage1_read`` to ``stage4_warn`` run in that order, and each has its entry points in
``stage.py``. Before the last stage, ``slips`` refuses the values that were probably not meant.
Several stages use the other folders: ``cross_field_rules`` finds errors that involve several
fields, ``user_notation`` rewrites amounts and dates, and ``programmes`` expands auctions that
repeat.
"""

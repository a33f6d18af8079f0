"""Verbs state business in one line: issue, pay, sell, redeem, freeze and unfreeze.

``spec`` has the fields of a verb, and ``names`` resolves its amounts and parties. ``outcome``
judges from receipts whether the business happened. ``scenarios.workload.verb_planner`` expands a
verb without reading a ledger, so it has the same transactions in every run.
"""

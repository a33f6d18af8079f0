"""Obligations: who owed what to whom, by when, and whether it was paid.

``register`` follows the chain and derives them with ``issuer``, ``offers`` and ``deals``.
``clock`` turns their dates into times, ``deadlines`` gives them outcomes, ``totals`` condenses them
to a bounded summary, and ``wording`` describes it. An obligation exists whether or not any party
tries to meet it. Obligations are the core of the table in ``results.settlements``, and all rows of
that table have the form in ``batch``.
"""

"""Verbs state business in one line: issue, pay or freeze, and onboard, license or admit.

``spec`` has the fields of a verb, ``typed`` rewrites its amounts in plain notation, and ``names``
resolves those amounts and its parties. ``parts`` and ``issues`` expand a verb into transactions,
and ``planner`` gives them their times and their order among other verbs. They read no ledger, so a
verb has the same transactions in every run. ``outcome`` judges from receipts what has happened.
``governance`` expands the verbs that change the ``register`` of parties, licences and seats.

``scenarios.workload.verbs`` enters the transactions into the plan of a run, and
``chainsim.simulation.dispatch.verbs`` executes them.
"""

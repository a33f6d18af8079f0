"""*Verbs* are a scenario's one-line actions, such as ``{ pay = "10 USD", from = "a", to = "b" }``.
Each is expanded into all the transactions that it needs.

``spec`` has the fields of a step. Each module of ``kinds`` declares one verb and expands it into
transactions, as ``declaration`` describes, and ``table`` lists them. ``names`` resolves amounts and
parties, and ``issues``, ``reports``, ``cash_accounts`` and ``governance`` remember what earlier
verbs have planned. ``planned_terms`` knows the terms and prices that are in force at each time.
``planner`` gives the transactions their times and their order. None of them reads a ledger, so a
verb has the same transactions in every run. ``outcome`` judges from receipts what has happened.

``scenarios.workload.verbs`` enters the transactions into the plan of a run, and
``chainsim.simulation.dispatch`` executes them.
"""

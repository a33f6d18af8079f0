"""Decides when each *step* (planned transaction) is handed to its client, in any kind of run.

A step goes out at its planned time, or later, when its prerequisites have results
(``scenarios.plan.order``). The dispatcher stands for what participants know: they see the ledger,
and notice when one of them doesn't act.

``states`` has a step's states and transitions, and ``verb_waits`` says what a verb waits for.

Like a node, ``dispatcher`` is a state machine: ``handle(event)`` returns effects (``interface``),
and ``driver`` connects it to a world. The dispatcher decides when a step is sent; ``waiting`` keeps
the step until then, and ``attempts`` follows it to its result.

The order of steps:

- ``steps`` has the queues that keep the order, and ``funds`` tells which steps need recent money.
- ``absences`` lets the plan go on without a client whose ``patience`` has run out.
- ``resending`` finds the refused steps that get another attempt. One that lacked funds is sent
  again if ``planned_balances`` shows that steps planned before it have brought them.
- ``censored`` finds the clients whose requests Byzantine nodes keep out.
- ``newcomers`` keeps the steps whose signer is not registered yet.
- ``lockouts`` ends the steps whose sender's key was replaced.

*Verbs*, a scenario's actions of several steps, such as a sale:

- ``verbs`` executes them, and ``verb_progress`` takes each ``verb_run`` to its outcome.
- ``verb_waits`` makes a step wait for what its verb needs, ``verb_holds`` keeps it meanwhile, and
  ``verb_deadlines`` ends the wait. ``verb_order`` and ``governance_order`` find the earlier verbs
  to wait for, which stand in ``verb_lines``.
- ``permissions`` follows the ledger's parties, licences and *seats* in the validator set.
- ``admissions`` holds the vote on a seat until ``candidates`` shows that its node follows the
  chain, and ``seat_changes`` ends a verb once its change of seats is in force.

Transactions that depend on the ledger's state:

- ``moves`` gives their amounts to the transfers that take customers to a new custodian.
- ``purchases`` chooses the account that pays, and ``stock_counts`` completes a vault's count.
- ``closing`` decides when an auction or offer closes, and ``auctions`` on what terms.
- ``day_end`` holds the repayments of credit until the payments of the day have ended, and
  ``arrears`` keeps banks from pledging the securities that they still owe.
"""

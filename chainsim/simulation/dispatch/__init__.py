"""Decides when each *step* (planned transaction) is handed to its client, in any kind of run.

A step goes out at its planned time, or later, when its prerequisites have results
(``scenarios.plan.order``). The dispatcher stands for what participants know: they see the ledger,
and notice when one of them doesn't act.

    planned ──> held ──> sent ──> done
                 ^         │ refused for lack of an absent party's step
                 └─ parked ┘

A client that gets no result while the network serves is *absent* (``patience``). Its steps are
*deferred*: they hold up no others, except that no business is done on a day that is not open, and
that the later steps of a deal are deferred with them. The client is back when it is online again,
or gets a result. Its steps then count again, and so go out in their order, ahead of all that are
still held. A client that is offline, or only just back, overtakes no deferred step, so clients that
return together don't race.

Like a node, ``dispatcher`` is a state machine: ``handle(event)`` returns effects (``interface``),
and ``driver`` connects it to a world. The dispatcher decides when a step is sent; ``waiting`` keeps
the step until then, and ``attempts`` follows it to its result.

The order of steps:

- ``steps`` has the queues that keep the order, and ``funds`` tells which steps need recent money.
- ``resending`` finds the refused steps that get another attempt. One that lacked funds is sent
  again if ``planned_balances`` shows that steps planned before it have brought them.
- ``censored`` finds the clients whose requests Byzantine nodes keep out.
- ``newcomers`` keeps the steps whose signer is not registered yet.

*Verbs*, a scenario's actions of several steps, such as a sale:

- ``verbs`` executes them, and ``verb_progress`` takes each ``verb_run`` to its outcome.
- ``verb_waits`` makes a step wait for what its verb needs, ``verb_holds`` keeps it meanwhile, and
  ``verb_deadlines`` ends the wait. ``verb_order`` keeps verbs in order while a party is absent.
- ``permissions`` follows the ledger's parties, licences and *seats* in the validator set, and
  ``governance_order`` makes verbs wait for changes of those.
- ``admissions`` holds the vote on a seat until ``candidates`` shows that its node follows the
  chain, and ``seat_changes`` ends a verb once its change of seats is in force.

Transactions that depend on the ledger's state:

- ``moves`` gives their amounts to the transfers that take customers to a new custodian.
- ``purchases`` chooses the account that pays, and ``stock_counts`` completes a vault's count.
- ``closing`` decides when an auction or offer closes, and ``auctions`` on what terms.
- ``day_end`` holds the repayments of credit until the payments of the day have ended, and
  ``arrears`` keeps banks from pledging the securities that they still owe.
"""

"""Decides when each step of the plan is handed to its client, in simulated and in real runs.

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

``steps`` has the queues that keep the order, and ``funds`` tells which steps need recent money.
``resending`` finds the refused steps that get another attempt.
One that lacked funds is held until no earlier step is under way, and is sent again if ``timeline``
shows that the steps planned before it have brought them.
``verbs`` executes verbs. ``verb_waits`` makes a step wait for what its verb needs, ``verb_holds``
keeps it meanwhile, and ``verb_deadlines`` ends the wait. ``verb_progress`` takes each ``verb_run``
to its outcome, and ``verb_order`` keeps verbs in order while a party is absent.
``moves`` gives the transfers of a ``move`` their amounts, and ``purchases`` chooses the account
that pays for a deal if the usual one can't. ``stock_counts`` completes a vault's report.
``permissions`` follows the ledger's parties, licences and seats. ``governance_order`` makes verbs
wait for changes of those, and ``seat_changes`` ends a verb once its change of seats is in force.
``admissions`` holds the vote on a seat until ``candidates`` shows that its node follows the chain.
``censored`` finds the clients whose requests a coalition keeps out.
``newcomers`` keeps the steps whose signer is not registered yet.
``closing`` decides when an auction or offer closes, and ``auctions`` on what terms an auction does.
``day_end`` holds the repayments of credit until the payments of the day have ended, and
``arrears`` keeps the securities that are still owed out of the pledges.
"""

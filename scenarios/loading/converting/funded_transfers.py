"""Lets a ``transfers`` workload run in a market whose cash is issued by the scenario's steps.

By default, such a workload runs among the banks and exchanges that hold cash in the *genesis*, the
ledger's initial state. If there aren't two, it gets the accounts that the genesis and earlier steps
fund, and starts after those steps. Both are written into the workload, as ``between`` and
``start``, so that a saved copy of the scenario shows them. A workload that lists its accounts only
gets the later start.
"""

from collections.abc import Iterator
from contextlib import suppress

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.genesis import Genesis
from nodes.ledger.values.codes import OK
from scenarios.loading.converting.implied_end import early_context, planned_verbs
from scenarios.schema import Scenario
from scenarios.values.units import SECOND_US
from scenarios.verbs.spec import VerbError
from scenarios.workload.base import Context
from scenarios.workload.script import Script
from scenarios.workload.transfers import Transfers, institutions_that_send
from scenarios.workload.verbs import Verbs, planner_after


def with_funded_transfers(scenario: Scenario) -> Scenario:
    """The scenario, in which each ``transfers`` workload that needs them has funded accounts."""
    workloads = list(scenario.workload)
    if not any(isinstance(workload, Verbs | Script) for workload in workloads):
        return scenario
    for index, load in enumerate(workloads):
        if not isinstance(load, Transfers):
            continue
        context = early_context(scenario)
        if context and _needs_steps(load, context.genesis):
            workloads[index] = _among_funded_accounts(load, context)
    return replace(scenario, workload=tuple(workloads))


def _needs_steps(load: Transfers, genesis: Genesis) -> bool:
    """Whether a load can move no cash until steps have funded its accounts."""
    if not load.between:
        return len(load.funded_accounts(genesis)) < 2
    # Queued payments wait for their funds, which may be just what the scenario is meant to show.
    return not load.queue and _holders(genesis, load.asset(genesis)).keys().isdisjoint(load.between)


def _holders(genesis: Genesis, asset: str) -> dict[str, int]:
    """The accounts that hold ``asset`` in the genesis, each with the time 0."""
    free = (balance for balance in genesis.balances if not balance.frozen_by)
    return {balance.account: 0 for balance in free if balance.asset == asset}


def _among_funded_accounts(load: Transfers, context: Context) -> Transfers:
    """Returns ``load`` unchanged if no two accounts are funded before it stops."""
    ready_us = _ready_times(context, load.asset(context.genesis))
    if load.between:
        ready_us = {account: ready_us[account] for account in load.between if account in ready_us}
    if len(ready_us) < 2:
        return load
    start_us = max(load.start, sorted(ready_us.values())[1])
    if start_us >= load.stop:
        return load
    between = tuple(account for account, at_us in ready_us.items() if at_us <= start_us)
    return replace(load, between=load.between or between, start=start_us)


def _ready_times(context: Context, asset: str) -> dict[str, int]:
    """Account -> the time from which it can send ``asset``."""
    ready_us = _holders(context.genesis, asset)
    for at_us, body in sorted(_planned_bodies(context), key=lambda step: step[0]):
        for leg in body.legs():
            if leg.target and leg.amount.asset == asset:
                # Steps without ``at`` are a moment apart. The next whole second follows them all.
                ready_us.setdefault(leg.target, at_us - at_us % SECOND_US + SECOND_US)

    names = planner_after(context, len(context.workloads)).names
    institutions = institutions_that_send(context.genesis)
    senders = {}
    for account, at_us in ready_us.items():
        with suppress(VerbError):  # The step that names an unknown account reports it.
            owner = names.owner(account, "")
            if owner in institutions or names.roles[owner] == "investor":
                senders[account] = at_us
    return senders


def _planned_bodies(context: Context) -> Iterator[tuple[int, tx.Body]]:
    """Yield the time and the body of the transactions of scripts, and of those of verbs that are
    meant to succeed."""
    for step in planned_verbs(context):
        if step.expect_code in ("", OK) and (transaction := tx.decode(step.operation)):
            yield step.at_us, transaction.body
    for workload in context.workloads:
        if isinstance(workload, Script):
            for are_ordered in (True, False):
                for change in workload.planned(context.keys, are_ordered=are_ordered):
                    yield change.at_us, change.body

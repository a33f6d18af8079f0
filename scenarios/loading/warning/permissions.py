"""Warns, when a scenario is loaded, of planned transactions that the ledger is sure to refuse.

There are two cases: a bid by a party that is not a bank (role ``dealer``), and a trade or payment
through an exchange (role ``vasp``) that never gets a licence.
"""

from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.values.codes import E_LICENCE
from nodes.ledger.values.records import EXCHANGE
from scenarios.loading.checking.phase import Valid
from scenarios.loading.cross_field_rules.planned_issues import outline
from scenarios.plan.submissions import workload_name
from scenarios.values.derived_ids import account_id
from scenarios.workload.auction import Auction, bidder_role_message
from scenarios.workload.base import Context
from scenarios.workload.dvp import Dvp
from scenarios.workload.log import Log, LogRow
from scenarios.workload.onboarding import Onboarding
from scenarios.workload.script import Script

BUSINESS: Final = ("DVP_PROPOSE", "PAYMENT_QUEUE", *sorted(tx.TRANSFERS))
"""The types of the trades and payments that are examined."""


def permission_warnings(valid: Valid) -> Iterator[str]:
    """Yield the warnings of a valid scenario, at most one of each kind for a party."""
    if any(isinstance(load, Auction | Dvp | Log | Script) for load in valid.scenario.workload):
        context = valid.context
        yield from _bidder_role_warnings(context)
        yield from _licence_warnings(context)


def _bidder_role_warnings(context: Context) -> Iterator[str]:
    others = {party.id: party.role for party in context.genesis.parties if party.role != "dealer"}
    for index, workload in enumerate(context.workloads):
        if not isinstance(workload, Auction):
            continue
        for party, _ in workload.placed_bids(context):
            if party in others:
                problem = bidder_role_message(party, context.role_word(party, others.pop(party)))
                yield f"{workload_name(context.workloads, index)}: {problem}"


def _licence_warnings(context: Context) -> Iterator[str]:
    licences = _never_licensed(context)
    if not licences:
        return
    firms = {account.id: account.custodian or account.owner for account in context.genesis.accounts}
    for index, account, only_receives in _used_accounts(context):
        firm = firms.get(account, "")
        # In some licence states an exchange may still receive assets, but not send or trade them.
        may_receive = licences.get(firm) in context.genesis.policies.custody_states
        if firm in licences and not (only_receives and may_receive):
            del licences[firm]  # One warning for each firm is enough.
            is_listed = any(party.id == firm for party in context.stated_parties)
            remedy = f'add licence = "LICENSED" to "{firm}" in genesis.parties'
            if not is_listed:
                remedy = f'add {{ id = "{firm}", licence = "LICENSED" }} to genesis.parties'
            yield (
                f'{workload_name(context.workloads, index)}: the exchange "{firm}" has no licence '
                f"and no step gives it one, so the ledger will answer {E_LICENCE}; {remedy}"
            )


def _never_licensed(context: Context) -> dict[str, str]:
    """Exchange -> licence state, for the exchanges that stay unlicensed throughout the run."""
    exchanges = [party for party in context.genesis.parties if party.role == EXCHANGE]
    licences: dict[str, str] = {
        firm.id: firm.licence for firm in exchanges if firm.licence != "LICENSED"
    }
    for workload in context.workloads:
        if isinstance(workload, Onboarding):
            for firm in workload.applicants(context):
                licences.pop(firm, None)
    for _, body in outline(context, ("LICENCE_SET",)):
        if isinstance(body, tx.LicenceSet) and body.state == "LICENSED":
            licences.pop(body.party, None)
    return licences


def _used_accounts(context: Context) -> Iterator[tuple[int, str, bool]]:
    """Yield (workload's index, account, whether it only receives) for each account that a planned
    trade or payment uses."""
    bodies = list(outline(context, BUSINESS))
    for index, workload in enumerate(context.workloads):
        if isinstance(workload, Dvp):
            for party in workload.between:
                yield index, account_id(party, workload.securities), False
        elif isinstance(workload, Log):
            sample = replace(workload, rows=_first_rows(workload))
            bodies += [(index, body) for _, body in sample.transactions(context)]
    for index, body in bodies:
        if isinstance(body, tx.DvpPropose):
            yield index, body.delivery.source, False
            yield index, body.delivery.target, False
        for leg in tx.paid_legs(body):
            yield index, leg.source, False
            yield index, leg.target, True


def _first_rows(log: Log) -> tuple[LogRow, ...]:
    """Return a sample of a long log of deals, which is cheap to plan but names all its parties. It
    has each party's first row as payer and as payee, both in trades and in payments."""
    rows: dict[tuple[str, str, bool], LogRow] = {}
    for row in log.rows:
        rows.setdefault(("from", row.from_, row.is_trade), row)
        rows.setdefault(("to", row.to, row.is_trade), row)
    return tuple(rows.values())

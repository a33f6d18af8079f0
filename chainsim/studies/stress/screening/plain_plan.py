"""Decides whether a stress test can estimate its outages on the fast path.

A stress test simulates many outages of one scenario. The *fast path* (``fast_market``) speeds that
up by handing payments straight to the ledger's queue, without transactions or blocks. This is valid
only if every payment in the scenario's *plan* (its list of transactions, or *steps*) is *plain*:
however an outage delays or reorders the steps, only a lack of cash, its deadline or a full queue
can stop it.

As a safeguard, each stress test first runs without faults on both paths. If they differ, it falls
back to the ordinary one, and says so.
"""

from typing import Final

from chainsim.results.tables.requests.table import Requests
from nodes.ledger.genesis import Genesis
from nodes.ledger.plain_payments import PlainPayment
from nodes.ledger.queues.payment_lines import Holding
from nodes.ledger.transactions import PaymentQueue, decode, types_with_trait
from nodes.ledger.values.codes import E_CAP, E_DEADLINE, OK

HARMLESS_TYPES: Final = types_with_trait("neutral")
"""The types of transaction that may accompany plain payments, since they can't block one except
through balances and the length of the queue."""


class PlannedPayment(PlainPayment, frozen=True, gc=False):
    """A plain payment, with its position and time in the plan."""

    step: int
    planned_us: int


def plain_payments(genesis: Genesis, undisturbed: Requests) -> dict[int, PlannedPayment]:
    """The plan's queued payments by their index in the plan; empty unless they are all plain.

    ``undisturbed`` has the results of the run without faults, which show whether the ledger permits
    each payment.
    """
    if genesis.predecessor:  # a ledger that continues an earlier one may inherit queued payments
        return {}
    # Only parties that the genesis verifies count. An identity that was verified later can expire
    # while a payment is delayed.
    verified = {party.id for party in genesis.parties if party.verified}
    accounts = {account.id for account in genesis.accounts if account.owner in verified}
    has_travel_rule = genesis.policies.travel_rule_threshold is not None
    # Lets all payments share one tuple for each (account, asset).
    holdings: dict[Holding, Holding] = {}
    payments: dict[int, PlannedPayment] = {}
    ids: set[str] = set()
    for position, step in enumerate(undisturbed.planned):
        transaction = step.plan and decode(step.plan.operation)
        # The fast path has fewer blocks, so no step may depend on their heights.
        if not step.plan or not transaction or transaction.expiry_height or transaction.approvals:
            return {}
        if step.type in HARMLESS_TYPES:
            continue
        if not isinstance(body := transaction.body, PaymentQueue):
            return {}
        asset = body.amount.asset
        id_ = body.id or f"#{position}"
        is_plain = (
            not transaction.reference
            # No result yet, success, a full queue or a missed deadline.
            and step.code in ("", OK, E_CAP, E_DEADLINE)
            and accounts.issuperset((body.source, body.target))
            and id_ not in ids
            # The travel rule demands details of payments above a threshold. In another currency,
            # that threshold moves with the exchange rate.
            and (asset == genesis.currency or not has_travel_rule)
        )
        if not is_plain:
            return {}
        ids.add(id_)
        payments[position] = PlannedPayment(
            id=id_,
            payer=step.plan.party,
            source=holdings.setdefault((body.source, asset), (body.source, asset)),
            target=holdings.setdefault((body.target, asset), (body.target, asset)),
            amount=body.amount.amount,
            deadline_us=body.deadline_us,
            is_urgent=bool(body.urgent),
            step=position,
            planned_us=step.due_us,
        )
    return payments

"""Adds idempotency keys and advance approvals to planned transactions, and tries to reuse them."""

from __future__ import annotations

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from scenarios.workload.envelope import Approving
from scenarios.workload.market.plan import Draft, Plan


def add_envelopes(plan: Plan) -> None:
    """Give some planned transactions an idempotency key, or approvals in place of co-signatures.

    Rules version 1 refuses both, so there the plain transaction follows.
    """
    planned = [list(drafts) for drafts in plan.rounds]
    for round_, drafts in enumerate(planned):
        repeats, plan.rounds[round_] = plan.rounds[round_][len(drafts) :], []
        for draft in drafts:
            dressed = _with_reference(plan, round_, _with_approvals(plan, round_, draft))
            plan.add(round_, dressed)
            if dressed is not draft and not plan.genesis.rules.envelope_fields:
                plan.add(round_, draft)
        plan.rounds[round_] += repeats


def _with_approvals(plan: Plan, round_: int, draft: Draft) -> Draft:
    if not draft.cosigners or not plan.one_in(4):
        return draft
    count = plan.stream.between(1, len(draft.cosigners))
    terms = Approving(by=draft.cosigners[:count], nonce=plan.stream.bits(60))
    kept = draft.cosigners[count:]
    if _misses(plan, draft):  # just expired, or valid only for a punctual block
        late = replace(terms, deadline=max(0, plan.time_us(round_) - plan.pick(0, 1)))
        plan.add(round_, replace(draft, cosigners=kept, approving=late))
    draft = replace(draft, cosigners=plan.pick(kept, kept, draft.cosigners), approving=terms)
    if _misses(plan, draft):
        plan.add(round_ + plan.pick(1, 1, 4), draft)
    return draft


def _with_reference(plan: Plan, round_: int, draft: Draft) -> Draft:
    if not plan.one_in(12):
        return draft
    draft = replace(draft, reference=plan.name("reference"))
    if _misses(plan, draft) or _misses(plan, draft):
        other = tx.DvpCancel(id=draft.reference)
        plan.add(
            round_ + plan.pick(1, 1, 4),
            plan.pick(
                draft,
                replace(draft, expiry_height=2**40),
                Draft(draft.sender, other, reference=draft.reference),
                Draft(plan.participants.sbp, other, reference=draft.reference),
            ),
        )
    return draft


def _misses(plan: Plan, draft: Draft) -> bool:
    """Decide at random whether to send a transaction twice; never for a key rotation."""
    return plan.stream.chance(plan.near_misses) and not isinstance(draft.body, tx.KeyRotate)

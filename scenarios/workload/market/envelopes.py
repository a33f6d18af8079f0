"""Adds idempotency keys and advance approvals to planned transactions, and tries to reuse them.

This is the last stage in planning the ``market`` workload, a fuzzer for the ledger. Its plan is a
list of *rounds*, each with the transactions (*drafts*) that are sent at about the same time. Both
fields belong to a transaction's *envelope*, the part around its body. The key is called
``reference``. An approval is a co-signature that is given in advance, and is valid only once.
"""

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from scenarios.workload.approvals import Approving
from scenarios.workload.market.plan import Draft, Plan


def add_envelopes(plan: Plan) -> None:
    """Give some planned transactions an idempotency key, or approvals in place of co-signatures.

    Version 1 of the ledger's rules refuses both, so under it the plain transaction is sent as well.
    """
    planned = [list(drafts) for drafts in plan.rounds]
    for round_, drafts in enumerate(planned):
        # Rebuild the round. The helpers below add reuse attempts to later rounds; those that have
        # landed in this one (`repeats`) are put back unchanged.
        repeats, plan.rounds[round_] = plan.rounds[round_][len(drafts) :], []
        for draft in drafts:
            extended = _with_reference(plan, round_, _with_approvals(plan, round_, draft))
            plan.add(round_, extended)
            if extended is not draft and not plan.genesis.rules.envelope_fields:
                plan.add(round_, draft)
        plan.rounds[round_] += repeats


def _with_approvals(plan: Plan, round_: int, draft: Draft) -> Draft:
    """Sometimes replace co-signatures by approvals, and plan attempts to misuse those."""
    if not draft.cosigners or not plan.one_in(4):
        return draft
    count = plan.stream.between(1, len(draft.cosigners))
    terms = Approving(by=draft.cosigners[:count], nonce=plan.stream.bits(60))
    remaining = draft.cosigners[count:]
    if _should_add_misuse(plan, draft):  # approvals that have just expired, or are about to
        late = replace(terms, deadline=max(0, plan.time_us(round_) - plan.pick(0, 1)))
        plan.add(round_, replace(draft, cosigners=remaining, approving=late))
    draft = replace(
        draft, cosigners=plan.pick(remaining, remaining, draft.cosigners), approving=terms
    )
    if _should_add_misuse(plan, draft):  # a second use of the same approvals
        plan.add(round_ + plan.pick(1, 1, 4), draft)
    return draft


def _with_reference(plan: Plan, round_: int, draft: Draft) -> Draft:
    """Sometimes add an idempotency key, and plan a later transaction with the same key."""
    if not plan.one_in(12):
        return draft
    draft = replace(draft, reference=plan.name("reference"))
    # Reuse the key, with two chances so that this happens more often. It is reused for the same
    # transaction, one with another expiry, an unrelated one, or one of the central bank (`sbp`).
    if _should_add_misuse(plan, draft) or _should_add_misuse(plan, draft):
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


def _should_add_misuse(plan: Plan, draft: Draft) -> bool:
    """Decide at random whether to add a faulty copy of a transaction; never for a key rotation."""
    return plan.stream.chance(plan.near_misses) and not isinstance(draft.body, tx.KeyRotate)

"""Takes the signatures of a Byzantine coalition off the planned removal of one of its members.

Removing a validator needs the signatures of a quorum, and the coalition refuses its own. But the
plan knows a coalition only if the scenario states its members and times. Any other coalition signs,
and then keeps the removal out of blocks. That takes no more members than refusing to sign does, so
the removal has no better chance.
"""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import UNSET
from msgspec.structs import replace

from nodes.ledger.transactions import ValidatorUpdate, decode
from scenarios.faults.byzantine import ByzantineFault
from scenarios.faults.windows import windows
from scenarios.plan.selectors import selected
from scenarios.schema import Scenario
from scenarios.syntax.conversion import entries, whole
from scenarios.workload.base import Opposition, Submission


def as_signed(scenario: Scenario, submission: Submission, validators: Iterable[str]) -> Submission:
    """The submission without the signers that oppose it. If its sender is one of them, the first
    willing co-signer sends it, or else the first willing one of ``validators``."""
    transaction = decode(submission.operation) if submission.type == "VALIDATOR_UPDATE" else None
    if transaction is None:
        return submission
    body = transaction.body
    if not isinstance(body, ValidatorUpdate) or body.change != "remove":
        return submission
    members = _coalition_of(scenario, body.validator, submission.at_us)
    asked = dict.fromkeys((submission.party, *submission.cosigners, *transaction.approvers))
    refusers = tuple(party for party in asked if party in members)
    willing = [party for party in asked if party not in members]
    sender = next((party for party in (*willing, *validators) if party not in members), None)
    if not refusers or sender is None:
        return submission
    return replace(
        submission,
        party=sender,
        cosigners=tuple(willing[1:]),
        # An approval is valid for one sender only, so the willing approvers co-sign instead.
        operation=replace(transaction, approvals=UNSET).encode(),
        opposition=Opposition(refusers, submission),
    )


def _coalition_of(scenario: Scenario, validator: str, at_us: int) -> set[str]:
    """The validators that defend ``validator`` at ``at_us``, including itself."""
    defenders: set[str] = set()
    for _, fault in entries("faults", scenario.faults, ByzantineFault):
        if not whole(fault) or not fault.traits.DEFENDS_MEMBERS or fault.when is not None:
            continue
        members = {id_ for name in fault.selectors() for id_ in selected(scenario, name) or ()}
        if validator in members and _is_active(fault, at_us):
            defenders |= members
    return defenders


def _is_active(fault: ByzantineFault, at_us: int) -> bool:
    begun = (window for window in windows(fault, at_us + 1) if window.from_us <= at_us)
    return any(window.until_us is None or at_us < window.until_us for window in begun)

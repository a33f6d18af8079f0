"""Makes colluding Byzantine validators refuse to sign the removal of one of their own.

Removing a validator needs the signatures of a quorum. A scenario's transactions are planned, with
their signers, before the run starts. So the signatures of the *coalition* are taken off here.

This works only if the scenario states the coalition's members and times in advance. A coalition
that forms during the run does sign, but then censors the removal, which blocks it at least as well.
"""

from collections.abc import Iterable

from msgspec import UNSET
from msgspec.structs import replace

from nodes.ledger.transactions import ValidatorUpdate, decode
from scenarios.faults.byzantine import ByzantineFault
from scenarios.faults.windows import active_windows
from scenarios.plan.selectors import selected_node_ids
from scenarios.schema import Scenario
from scenarios.syntax.conversion import entries, is_fully_converted
from scenarios.workload.base import Opposition, Submission


def as_signed(scenario: Scenario, submission: Submission, validators: Iterable[str]) -> Submission:
    """Return a planned transaction without the signers that oppose it. If its sender is one of
    them, the first willing co-signer sends it, or else the first willing one of ``validators``."""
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
        # An approval (an advance signature) suits only one sender, so approvers co-sign instead.
        operation=replace(transaction, approvals=UNSET).encode(),
        opposition=Opposition(refusers, submission),
    )


def _coalition_of(scenario: Scenario, validator: str, at_us: int) -> set[str]:
    """The validators that defend ``validator`` at ``at_us``, including itself."""
    defenders: set[str] = set()
    for _, fault in entries("faults", scenario.faults, ByzantineFault):
        if (
            not is_fully_converted(fault)
            or not fault.traits.DEFENDS_MEMBERS
            or fault.when is not None
        ):
            continue
        members = {
            id_ for name in fault.selectors() for id_ in selected_node_ids(scenario, name) or ()
        }
        if validator in members and _is_active(fault, at_us):
            defenders |= members
    return defenders


def _is_active(fault: ByzantineFault, at_us: int) -> bool:
    begun = (window for window in active_windows(fault, at_us + 1) if window.from_us <= at_us)
    return any(window.until_us is None or at_us < window.until_us for window in begun)

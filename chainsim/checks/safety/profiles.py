"""Selects the protocol-specific rules that the safety checks apply: PBFT's, QBFT's, or generic
ones.

A user's own protocol gets the generic ones, unless it declares that it follows PBFT or QBFT.
"""

from typing import NamedTuple

from chainsim.checks.context import CheckContext
from chainsim.checks.safety.quorums import CommitQuorums, Quorums
from chainsim.checks.safety.recovery_rules import DurableRounds, DurableState, RecoveryRules
from chainsim.checks.safety.round_proposals import RoundProposals
from chainsim.checks.safety.rules import SafetyRules
from consensus.declaration import Declaration


class SafetyProfile(NamedTuple):
    """The parts of the safety checks that differ between protocols."""

    buffered: int
    """The limit on the messages of one sender that a validator keeps for later views."""
    quorums: type[SafetyRules] = SafetyRules
    """Finds steps that were taken without a quorum. The base class ``SafetyRules`` checks
    nothing."""
    recovery: type[RecoveryRules] = RecoveryRules
    """Finds what a validator wrongly forgets or does after a restart."""
    proposals: type[SafetyRules] = SafetyRules
    """Judges the proposals."""
    vets_requests: bool = False
    """Whether the protocol follows PBFT's rules 3, 8 and 32 on valid requests and block times."""


def justifies_proposals(protocol: Declaration) -> bool:
    """Whether a protocol's proposals carry a justification that a check can judge."""
    return protocol.qbft_rules or protocol.justification is not None


def safety_profile_of(context: CheckContext) -> SafetyProfile:
    """The profile of the run's protocol: QBFT's, PBFT's, or that of any other."""
    protocol, parameters = context.protocol, context.parameters
    if protocol.qbft_rules:
        buffered = parameters.limits.early_per_sender
        return SafetyProfile(
            buffered, CommitQuorums, DurableRounds, RoundProposals, vets_requests=True
        )
    # By default: a proposal, a PREPARE and a COMMIT for each slot of two windows.
    buffered = protocol.buffered or 6 * parameters.window
    if protocol.specified:  # it follows PBFT's rules
        return SafetyProfile(buffered, Quorums, DurableState, vets_requests=True)
    return SafetyProfile(buffered)

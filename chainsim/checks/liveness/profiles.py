"""Selects the progress bound, the rules and the diagnosis that apply to a protocol.

The *progress bound* is the time within which a working quorum must serve a request. The *rules*
find validators that break the protocol, and the *diagnosis* explains a missed deadline. ``VIEWS``
is for any protocol whose leader stays until a view change, and ``ROUNDS`` for any whose proposer
changes with each block. ``PBFT`` and ``QBFT`` add the rules of those two protocols.
"""

from typing import Final, NamedTuple

from chainsim.checks.liveness.causes import (
    Causes,
    OpaqueCauses,
    PbftCauses,
    QbftCauses,
    RoundCauses,
)
from chainsim.checks.liveness.diagnosis import Diagnosis, OpaqueDiagnosis
from chainsim.checks.liveness.epoch_settings import FollowsSettings
from chainsim.checks.liveness.lost_evidence import LostEvidence, LostRoundEvidence
from chainsim.checks.liveness.overrides import Overrides
from chainsim.checks.liveness.overtaken import OvertakenRequests
from chainsim.checks.liveness.progress_bound import PbftBound, ProgressBound, RoundBound
from chainsim.checks.liveness.round_changes import RoundChanges
from chainsim.checks.liveness.round_rules import RoundRules
from chainsim.checks.liveness.rules import ChangeRules, Invariants, LivenessRules
from chainsim.checks.liveness.single_source_catch_up import WayBack
from chainsim.checks.liveness.timer_rules import (
    ClientTimers,
    RoundsSettle,
    ViewsSettle,
    ViewTimeouts,
)
from chainsim.checks.liveness.view_causes import ViewChanges
from consensus.declaration import Declaration


class LivenessProfile(NamedTuple):
    """The parts of the liveness checks that differ between protocols."""

    bound: type[ProgressBound]
    rules: tuple[type[LivenessRules], ...]
    changes: type[ChangeRules] | None
    """Judges why validators leave a view; None if the protocol's valid causes are unknown."""
    causes: type[Causes]
    """Finds the protocol's own reasons for a stall."""
    diagnosis: type[Diagnosis] = Diagnosis


VIEWS: Final = LivenessProfile(
    ProgressBound, (ClientTimers, ViewsSettle, ViewTimeouts), ViewChanges, Causes
)
ROUNDS: Final = LivenessProfile(RoundBound, (ClientTimers, RoundsSettle), None, RoundCauses)
REPLICA_RULES: Final = (Invariants, FollowsSettings, Overrides, WayBack)
"""The rules that PBFT and QBFT share."""
PBFT: Final = LivenessProfile(
    PbftBound,
    (*VIEWS.rules, *REPLICA_RULES, LostEvidence, OvertakenRequests),
    ViewChanges,
    PbftCauses,
)
QBFT: Final = LivenessProfile(
    RoundBound,
    (*ROUNDS.rules, RoundRules, *REPLICA_RULES, LostRoundEvidence),
    RoundChanges,
    QbftCauses,
)


def liveness_profile_of(protocol: Declaration) -> LivenessProfile:
    """The profile of a protocol. A custom one gets ``VIEWS`` or ``ROUNDS``, unless it declares that
    it follows the rules of PBFT or QBFT."""
    if protocol.rounds:
        profile = QBFT if protocol.qbft_rules else ROUNDS
    else:
        profile = PBFT if protocol.specified else VIEWS  # specified: it follows PBFT's rules
    if protocol.opaque:  # the checks can't read its messages, as with Raft
        return profile._replace(rules=(), causes=OpaqueCauses, diagnosis=OpaqueDiagnosis)
    return profile

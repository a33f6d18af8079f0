"""Detects that the setting ``consensus.quorum`` is too small for safety, and words a warning.

A scenario may lower the quorum on purpose, to show how a fork arises. Outputs must then blame the
setting, and not the validators.
"""

from collections.abc import Iterable
from typing import Final

import msgspec

from consensus.types import Committee, Quorum

FORKING_RUN: Final = (
    'run sandbox --set consensus.quorum=2 --fault "partition ministry,central-bank"'
)
"""The arguments of a command that shows what an unsafe quorum can lead to."""
NOT_GUILTY: Final = "a validator that only followed this setting is not guilty"


class UnsafeQuorum(msgspec.Struct, frozen=True):
    """A ``setting`` that lets ``votes`` of the ``validators`` decide, where ``needed`` are safe."""

    setting: Quorum
    votes: int
    validators: int
    needed: int

    @property
    def blame(self) -> str:
        return f"consensus.quorum = {msgspec.json.encode(self.setting).decode()} is unsafe"

    @property
    def explanation(self) -> str:
        return (
            f"the setting {self.blame}: it lets {self.votes} of {self.validators} validators "
            f"decide, where safety needs {self.needed}"
        )


def unsafe_quorum(committees: Iterable[Committee]) -> UnsafeQuorum | msgspec.UnsetType:
    """Describes the first validator set for which the setting is too small, if there is one."""
    for committee in committees:
        setting = committee.fault_bound.quorum
        if setting is not None and committee.quorum < committee.safe_quorum:
            return UnsafeQuorum(setting, committee.quorum, committee.n, committee.safe_quorum)
    return msgspec.UNSET

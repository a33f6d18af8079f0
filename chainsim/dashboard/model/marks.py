"""The marks that a cell of a validator's timeline (its *lane*) can show."""

from enum import IntEnum, auto
from typing import Final, NamedTuple

from chainsim.trace.inability import Inability


class LaneState(IntEnum):
    """A validator's state in one cell of its lane. If several apply, the highest value is shown."""

    IDLE = auto()
    EXECUTES = auto()
    VOTES = auto()
    OBSERVES = auto()
    ALL_IMPAIRED = auto()
    """A fault affects all validators alike. This ranks below ``LEADS``, to keep the leader
    visible."""
    LEADS = auto()
    IMPAIRED = auto()
    """A fault affects it, such as a slow disk, but it keeps running."""
    CATCHES_UP = auto()
    WANTS_LEADER = auto()
    WAITS_ALONE = auto()
    """It has asked for a new leader, but too few others have."""
    UNLINKED = auto()
    """Its links keep it from voting, although it reaches some validators."""
    SIDE = auto()
    """It is on a side of a network partition that is too small for a quorum."""
    CUT_OFF = auto()
    BRANCH = auto()
    """It is on one branch of a fork."""
    CHEATS = auto()
    """A Byzantine fault is active, whether or not the validator has attacked."""
    FROZEN = auto()
    DOWN = auto()
    CANNOT_VOTE = auto()
    """This ranks above ``DOWN``: if a full disk or a halt ends the process, it is the real
    cause."""
    REMOVED = auto()


_UNTROUBLED: Final = frozenset((
    LaneState.IDLE, LaneState.EXECUTES, LaneState.VOTES, LaneState.OBSERVES, LaneState.LEADS,
    LaneState.WANTS_LEADER, LaneState.BRANCH, LaneState.REMOVED,
))  # fmt: skip


class Mark(NamedTuple):
    """The content of a lane's cell: a state, and the details that its label needs."""

    state: LaneState
    why: Inability | None = None
    fault: int | None = None
    """The index of the fault that impairs the validator or makes it Byzantine."""
    side: int = 0
    """The index of the validator's side of a partition, or of its branch of a fork."""
    size: int = 0
    """The number of validators on its side."""
    has_lost_lead: bool = False
    """Whether this is the time in which a censor led, and that time is over."""

    @property
    def is_trouble(self) -> bool:
        return self.state not in _UNTROUBLED

    @property
    def is_apart(self) -> bool:
        """Whether the trouble is one of dead links."""
        return LaneState.UNLINKED <= self.state <= LaneState.CUT_OFF


class Stretch(NamedTuple):
    """A mark that lasts from one time until just before another."""

    from_us: int
    until_us: int
    mark: Mark


NO_MARK: Final = Mark(LaneState.IDLE)

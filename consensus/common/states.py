"""The states of a replica: which exist, how it moves between them, and what it may do in each.

A replica's state is six flags. They form four small machines that run side by side, because their
causes are independent: a view change can begin during a state transfer, for example. Rule numbers
are those of ``consensus/pbft/README.md``, and each step names the code that takes it.

The view (``active``). QBFT enters a round as soon as it leaves the last, so it is always active::

    active  -> pending      it sends a VIEW-CHANGE (rule 12)          CurrentView.leave
    active  -> pending      a crash interrupted entering the view     CurrentView.restore_unfinished
    pending -> active       it accepts a NEW-VIEW (rule 15)           CurrentView.enter
    pending -> active       an epoch begins (rule 27)                 CurrentView.enter_epoch

Membership of the committee (``votes``)::

    member <-> follower     a committee lists its key, or not (29)    Core.set_committee

The transfer (``transferring``)::

    idle     -> fetching    it lags by a window, or is suspect (22)   StateTransfer._aim
    fetching -> idle        the state is installed                    StateTransfer.on_installed
    fetching -> idle        executed blocks have reached the target   StateTransfer._stop

The health (``suspect``, ``muted`` and ``halted``). No step leads back to sound, and a reboot
doesn't either: ``Recovery`` reads ``muted`` and ``halted`` from the vote log::

    sound, muted -> suspect and muted   a quorum has another state (rule 11)    Core.diverged
    suspect      -> muted               that state is installed         StateTransfer.on_installed
    any          -> halted              a quorum contradicts its history (33),  Core.halt
                                        or it diverges and has no state store

``NEEDS`` says which combinations exist, and ``FORBIDS`` what each flag rules out. Components ask
``core.may``, as in ``if core.may.execute``. A variant can read and assign the flags, and
``core.may`` follows at once.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final


@dataclass(frozen=True)
class Permissions:
    """The steps that a replica's state allows. The protocol's rules decide when each is due."""

    propose: bool = True
    """Propose blocks, if it leads the view."""
    vote: bool = True
    """Take part in agreement. In a pending view, that is only by the view change."""
    execute: bool = True
    """Execute the next decided batch."""
    sign: bool = True
    """Sign the messages that the sign guard covers, such as votes and CHECKPOINTs."""
    set_deadlines: bool = True
    """Start the deadline of a waiting request, after which it suspects the primary (rule 18)."""
    back_off: bool = True
    """Send fewer STATUS while the network is idle (rule 17)."""


FORBIDS: Final = {
    # (flag, whether it is set): the permissions that it takes away. The rows that apply add up.
    ("active", False): ("propose", "set_deadlines"),
    # A follower gets blocks only by asking for them, so it must keep sending STATUS.
    ("votes", False): ("propose", "vote", "sign", "set_deadlines", "back_off"),
    # It still executes, because the blocks may arrive before the state does.
    ("transferring", True): ("propose", "vote", "sign", "back_off"),
    ("muted", True): ("propose", "vote", "sign"),
    # Executing on a wrong state would only give more wrong results.
    ("suspect", True): ("execute",),
    # It finishes the event in which it halts, and ``Replica.handle`` ignores all later ones.
    ("halted", True): ("propose", "vote", "execute"),
}
"""The steps that each flag rules out. A replica to which no row applies may take them all."""

NEEDS: Final = {"suspect": "muted"}
"""The flags that are only set together with another. All other combinations are legal.

A replica that has miscalculated once may do so again, so it must have lost its vote (rule 11)."""


class _Flag[T]:
    """An attribute that updates its owner's permissions whenever it is assigned.

    Flags are read for every vote and seldom change, so the work is done on assignment. At run time
    there is no ``__get__``, which makes Python read the instance's attribute without a call.
    """

    def __set_name__(self, owner: type, name: str) -> None:
        self._name = name

    def __set__(self, state: StateFlags, value: T) -> None:
        vars(state)[self._name] = value
        state.may = _permissions(state)

    if TYPE_CHECKING:

        def __get__(self, state: StateFlags, owner: type) -> T: ...


class StateFlags:
    """The flags of one replica, and the permissions that follow from them. ``Core`` extends it."""

    active = _Flag[bool]()
    """Whether the replica has entered its view; false while that view is pending."""
    votes = _Flag[bool]()
    """Whether the committee lists this replica under one of its own keys."""
    transferring = _Flag[bool]()
    """Whether a later state is being fetched (rule 22)."""
    suspect = _Flag[bool]()
    """Whether the local state differs from a quorum's."""
    muted = _Flag[str]()
    """The reason why this replica never votes again but follows the others (rule 11), or empty."""
    halted = _Flag[str]()
    """The reason why this replica halted permanently (rule 33); empty while it runs."""

    def __init__(self) -> None:
        # An assignment reads all six flags, so they get their first values together.
        vars(self).update(
            active=True, votes=True, transferring=False, suspect=False, muted="", halted=""
        )
        self.may = _permissions(self)
        """The steps that the present flags allow. To change them, assign a flag."""


def _permissions(state: StateFlags) -> Permissions:
    """Look up the flags of ``state`` in ``FORBIDS``."""
    forbidden: list[str] = []
    for (flag, is_set), steps in FORBIDS.items():
        if bool(getattr(state, flag)) == is_set:
            forbidden += steps
    return Permissions(**dict.fromkeys(forbidden, False))


def illegal_combinations(state: StateFlags) -> Iterator[str]:
    """Describe each flag that is set without the one that it needs."""
    for flag, needed in NEEDS.items():
        if getattr(state, flag) and not getattr(state, needed):
            yield f"is {flag} but not {needed}, which is not a legal state"

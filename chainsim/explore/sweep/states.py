"""Defines a protocol state for the search strategy ``coverage``, which varies those runs that
reached a state that no earlier run did.

A state consists of an event at one validator, the progress of that validator, and the progress of
the others at that moment. To keep the number of states small, progress is coarse: how many views
and blocks a validator is behind the furthest one, whether it is changing views, and whether it is
down. Validators with the same progress count once, so names, sequence numbers and the size of the
committee make no difference.
"""

from hashlib import sha256
from typing import Any, Final

import msgspec

from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed, Installed, NodeChanged, Reached, TimerExpired

MAX_VIEW_LAG: Final = 2
"""Larger distances from the highest view count as this one."""
MAX_BLOCK_LAG: Final = 2
"""Larger distances from the furthest block count as this one."""
TIMERS: Final = ("request", "new-view")
"""The timers whose expiry counts as an event. Other timers are periodic, and so reveal nothing."""

Position = tuple[int, bool, int, bool]
"""(views behind, changing views, blocks behind, up)."""


class _Validator(msgspec.Struct):
    """One validator's view and highest prepared, committed and executed sequence numbers."""

    view: int = 0
    changing: bool = False
    executed: int = 0
    prepared: int = 0
    committed: int = 0
    up: bool = True


class ProtocolStates:
    """Collects the distinct protocol states of one run, as 63-bit hashes."""

    def __init__(self) -> None:
        self.seen: Final[dict[int, None]] = {}
        """State hashes, in order of first occurrence."""
        self._known: Final[dict[Any, int]] = {}
        self._validators: Final[dict[str, _Validator]] = {}

    def listen(self, recorder: Recorder) -> None:
        recorder.subscribe(Reached, self._reached)
        recorder.subscribe(Executed, self._on_executed)
        recorder.subscribe(Installed, self._on_executed)
        recorder.subscribe(NodeChanged, self._on_node)
        recorder.subscribe(TimerExpired, self._on_timer)

    def _state_of(self, node: str) -> _Validator:
        return self._validators.setdefault(node, _Validator())

    def _reached(self, record: Reached) -> None:
        validator = self._state_of(record.node)
        match record.event:
            case "view-change-started":
                validator.view, validator.changing = record.view, True
            case "new-view-entered":
                validator.view, validator.changing = record.view, False
                validator.prepared = validator.committed = validator.executed
            case "prepared":
                validator.prepared = max(validator.prepared, record.sequence)
            case "committed":
                validator.committed = max(validator.committed, record.sequence)
        self._record_state(record.event, validator)

    def _on_executed(self, record: Executed | Installed) -> None:
        validator = self._state_of(record.node)
        # ``Installed`` is a state transfer, and "null" a block without transactions.
        validator.executed = record.sequence
        empty = isinstance(record, Executed) and not record.transactions
        kind = "installed" if isinstance(record, Installed) else "null" if empty else "executed"
        self._record_state(kind, validator)

    def _on_node(self, record: NodeChanged) -> None:
        known = self._validators.get(record.node)
        if known is not None:  # clients have no entry
            known.up = record.state in ("up", "resumed")
            self._record_state(record.state, known)

    def _on_timer(self, record: TimerExpired) -> None:
        known = self._validators.get(record.node)
        name = record.key.partition(":")[0]
        if known is not None and name in TIMERS:
            self._record_state(name, known)

    def _record_state(self, event: str, subject: _Validator) -> None:
        """Record the state after an event at the validator ``subject``."""
        validators = list(self._validators.values())
        view = max(validator.view for validator in validators)
        height = max(validator.executed for validator in validators)
        positions = sorted({_position(validator, view, height) for validator in validators})
        state = (event, _progress(subject), _position(subject, view, height), tuple(positions))
        number = self._known.get(state)
        if number is None:
            number = self._known[state] = _state_hash(state)
            self.seen[number] = None


def _position(validator: _Validator, view: int, height: int) -> Position:
    return (
        min(MAX_VIEW_LAG, view - validator.view),
        validator.changing,
        min(MAX_BLOCK_LAG, height - validator.executed),
        validator.up,
    )


def _progress(validator: _Validator) -> int:
    """Progress beyond the last executed block: 0 nothing, 1 something prepared, 2 something
    committed."""
    if validator.committed > validator.executed:
        return 2
    return 1 if validator.prepared > validator.executed else 0


def _state_hash(state: Any) -> int:
    """A number for a state, the same in every process. It has 63 bits, because JSON readers may not
    support more."""
    return int.from_bytes(sha256(msgspec.msgpack.encode(state)).digest()[:8], "big") >> 1

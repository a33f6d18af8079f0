"""``mangle``: only messages that match are lost, delayed, repeated or damaged."""

from __future__ import annotations

import msgspec

from consensus.declaration import Declaration
from scenarios.faults import primitives
from scenarios.faults.base import Ends, LineFault, Whole, several
from scenarios.units import Duration, Probability

_ACTIONS = ("drop", "delay", "duplicate", "replay", "corrupt")
_MAX_COPIES = 8


class Mangle(LineFault, frozen=True, kw_only=True, tag="mangle"):
    """Messages that match all given fields are dropped, delayed, duplicated, replayed or damaged.
    If several such faults match a message, all of them act on it."""

    type: Ends = ()
    """Message types (``prepare``, ``new-view`` …). Left out: all."""
    view: Whole | None = None
    """Match messages of this view; types without a view count as 0."""
    sequence: Whole | None = None
    """Match messages with this sequence or request number; types without one count as 0."""
    nth: Whole | None = None
    """Affect only the nth matching message, counted from 1 over all links since the fault began. A
    broadcast counts once for each receiver."""
    probability: Probability = 1_000_000
    """The share of matching messages that are affected."""

    drop: bool = False
    """The message is lost."""
    delay: Duration | None = None
    """The message takes this much longer."""
    duplicate: Whole | None = None
    """This many further copies arrive (1 to 8), each at its own time."""
    replay: Duration | None = None
    """The message arrives, and a second time this much later."""
    corrupt: str | None = None
    """The name of a field to corrupt in transit; the signature is left unchanged."""

    def _may_be_everywhere(self) -> bool:
        return True

    def check(self) -> None:
        given = [name for name in _ACTIONS if getattr(self, name) not in (None, False)]
        if len(given) != 1:
            raise ValueError(f"wanted exactly one of {', '.join(_ACTIONS)}")
        if self.nth == 0:
            raise ValueError("nth counts from 1")
        if self.duplicate is not None and not 1 <= self.duplicate <= _MAX_COPIES:
            raise ValueError(f"wanted 1 to {_MAX_COPIES} copies (duplicate)")
        if not self.probability:
            raise ValueError("probability must be above zero")

    def meant_for(self, protocol: Declaration) -> Mangle:
        own = tuple(map(protocol.own_type, several(self.type)))
        return self if own == several(self.type) else msgspec.structs.replace(self, type=own)

    def check_messages(self, protocol: Declaration) -> None:
        protocol.check_types(several(self.type))
        if self.corrupt is None:
            return
        kinds = several(self.type) or protocol.types
        fields = sorted({n for kind in kinds for n in protocol.types[kind].__struct_fields__})
        if self.corrupt not in fields:
            raise ValueError(f'no field "{self.corrupt}" to corrupt; one of {", ".join(fields)}')

    def primitives(self) -> tuple[primitives.Primitive, ...]:
        return (
            primitives.Mangle(
                sources=self.sources(),
                targets=self.targets(),
                types=several(self.type),
                view=self.view,
                sequence=self.sequence,
                nth=self.nth,
                ppm=self.probability,
                drop=self.drop,
                delay_us=self.delay or 0,
                copies=self.duplicate or 0,
                replay_us=self.replay,
                field=self.corrupt,
            ),
        )

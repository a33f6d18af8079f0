"""Links are cut at a protocol event, such as an election, not at a fixed time.

A series of ``stage`` faults scripts an exact interleaving. For example: isolate v0 until a new
leader is elected (the *cue*), let each validator take two more steps, and then begin the next
stage.
"""

from typing import Annotated, Final, Literal

import msgspec

from scenarios.faults.base import STAGE_ENDED, Fault, Selector, When, Whole
from scenarios.faults.primitives import Gate, Primitive
from scenarios.values.units import Duration

AFTER_STAGE: Final = When(event=STAGE_ENDED)
"""The trigger of a fault that begins when the nearest stage above it in the file has ended."""


class Stage(Fault, frozen=True, kw_only=True, tag="stage"):
    """Validators work without the isolated ones, and are cut off a few steps after an event.

    Stages follow one another in file order, from time 0, and each lasts at most ``for``. A stage
    acts on messages as they arrive, so it also stops those in flight. A step is an event on which a
    validator writes to its disk. Selectors such as ``primary`` are resolved when they are used.

    To start another kind of fault when a stage ends, list it directly after that stage, with ``when
    = { event = "stage-ended" }``.
    """

    PHRASE = "some connections were cut in the middle of the work"
    WHY_NO_SITES = "follows its nodes to any site"
    CUTS_LINKS = True

    when: When | None = AFTER_STAGE
    """Not settable: a stage begins when the previous one has ended."""
    isolated: tuple[Selector, ...] = ()
    """Validators that exchange no messages with any other validator during the stage."""
    direction: Literal["both", "in", "out"] = "both"
    """The messages of the isolated validators that are stopped: incoming, outgoing or both."""
    cue: Literal["election", "decision"] | None = None
    """The event to wait for: a new leader, or the first decision of an index. Left out: none."""
    count: Annotated[int, msgspec.Meta(ge=1, le=10**9)] = 1
    """The number of such events to wait for."""
    steps: Whole | None = None
    """After the cue, each validator takes this many steps and then receives nothing more from
    validators. It still sends. The event that produced the cue counts as a step. Left out: no
    limit."""
    spared: tuple[Selector, ...] = ()
    """Validators to which ``steps`` doesn't apply; ``primary`` is the leader at the cue."""
    linger: Duration = 0
    """The time from the cue to the end of the stage."""
    hold: bool = False
    """Whether stopped messages arrive after the stage, instead of being lost."""
    requests: bool = True
    """Whether clients reach the validators."""

    @classmethod
    def required_choices(cls) -> tuple[tuple[str, str], ...]:
        return ()

    def __post_init__(self) -> None:
        if self.at is not None or self.until is not None or self.when != AFTER_STAGE:
            raise ValueError("a stage follows the previous one: remove `at`, `until` and `when`")
        super().__post_init__()

    def check(self) -> None:
        if self.for_ is None:
            raise ValueError("expected the field `for`, the longest time that the stage may last")
        if self.cue is None and (self.count > 1 or self.linger):
            raise ValueError("the fields `count` and `linger` require the field `cue`")
        if self.steps is None and self.spared:
            raise ValueError("the field `spared` requires the field `steps`")
        if self.steps is not None and self.cue is not None and not self.linger:
            raise ValueError("`steps` with `cue` requires `linger`, the time allowed for the steps")

    def selectors(self) -> tuple[str, ...]:
        return self.isolated

    def primitives(self) -> tuple[Primitive, ...]:
        return (
            Gate(
                isolated=self.isolated,
                direction=self.direction,
                cue=self.cue,
                count=self.count,
                steps=self.steps,
                spared=self.spared,
                linger_us=self.linger,
                hold=self.hold,
                requests=self.requests,
            ),
        )


FAMILY: Final = (Stage,)

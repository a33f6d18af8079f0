"""Base classes of faults: timing, triggers and target selection.

A fault is a struct whose fields are the schema of its ``[[faults]]`` table, tagged by ``kind``. Its
pure method ``primitives()`` returns the basic actions, such as cutting a link, that the simulator
carries out. Its class variables tell reports and checks what kind of harm it does.

A *selector* names the nodes that a fault hits, such as ``v0`` or ``city:karachi``. A *standby site*
is a second location at which a node can resume.
"""

from collections.abc import Iterable
from typing import Annotated, ClassVar, Final, Literal

import msgspec

from consensus.declaration import LEADER_ELECTED, Declaration
from scenarios.faults.effects import Effect
from scenarios.faults.primitives import BOTH_WAYS, EVERYBODY, Primitive
from scenarios.values.units import Duration, Time

Selector = Annotated[
    str,
    msgspec.Meta(
        pattern="^([^:]+|random:(f|[1-9][0-9]*)|role:[a-z-]+|(city|owner):.+|all:validators)$",
        max_length=80,
        description="an id, primary, random:f, random:1, role:exchange, city:karachi or owner:NAME",
    ),
]
"""Picks nodes at the moment when the fault begins: a node's id or name; ``primary``, of the highest
active view; ``random:f`` or ``random:N`` validators; all of a role; all of a city; the
validators and clients of an owner; ``all:validators``."""

Whole = Annotated[int, msgspec.Meta(ge=0, le=10**9)]


SENT: Final = "sent"
STAGE_ENDED: Final = "stage-ended"
EVENTS: Final = (
    "pre-prepare-accepted",
    "prepared",
    "committed",
    "executed",
    "checkpoint-stable",
    "view-change-started",
    "new-view-entered",
    "epoch-entered",
    "state-transferred",
    "timer-fired",
    "persisted",
    "height",
    SENT,
    LEADER_ELECTED,
    STAGE_ENDED,
)
"""Trigger events that ``when`` accepts under every protocol."""


class When(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A trigger: the ``count``-th matching trace event. Omitted fields match any value.

    ``view`` and ``sequence`` don't apply to timer-fired and persisted; for sent, they are those of
    the message.
    """

    event: str
    """One of pre-prepare-accepted, prepared, committed, executed, checkpoint-stable,
    view-change-started, new-view-entered, epoch-entered, state-transferred, timer-fired, persisted,
    height (the first execution at or above ``sequence``), sent (just after a send or broadcast),
    leader-elected, stage-ended (the nearest stage above this fault; time 0 if there is none), or a
    milestone that the protocol declares as its own."""
    node: Selector | None = None
    """Match only events at this node. Left out: any node."""
    view: Whole | None = None
    """Only in this view. Not for timer-fired and persisted."""
    sequence: Whole | None = None
    """Only at this sequence number. Not for timer-fired and persisted."""
    count: Annotated[int, msgspec.Meta(ge=1, le=10**9)] = 1
    """The number of matching events needed to trigger the fault."""
    type: str | None = None
    """With sent: only messages of this type, such as ``commit`` or ``packet:vote``.
    ``{ event = "sent", node = "n2", type = "packet:vote", view = 4 }`` matches just after ``n2``
    sends its vote in view 4."""
    since: Time | None = None
    """Only events from this time on."""

    def __post_init__(self) -> None:
        filters = self.node, self.view, self.sequence, self.since, self.count
        if self.type is not None and self.event != SENT:
            raise ValueError(f'the field `type` requires event = "{SENT}"')
        if self.event == STAGE_ENDED and filters != (None, None, None, None, 1):
            raise ValueError(
                f"{STAGE_ENDED} takes no `node`, `view`, `sequence`, `count` or `since`"
            )


NEVER: Final = When(event="height", sequence=10**9)
"""A trigger that never fires. It takes a fault out of a run without renumbering the others."""


class Fault(
    msgspec.Struct,
    frozen=True,
    kw_only=True,
    forbid_unknown_fields=True,
    tag_field="kind",
    rename={"for_": "for", "from_": "from"},
):
    """Base class of all faults, with their timing fields.

    A fault begins ``at`` a virtual time or ``when`` an event occurs. It ends after ``for``, at
    ``until``, or never. With ``every`` it repeats at that interval up to ``until``, each time
    lasting ``for``.
    """

    at: Time | None = None
    """The virtual time at which the fault begins."""
    for_: Duration | None = None
    """The duration of the fault, or of each repetition."""
    until: Time | None = None
    """The virtual time at which the fault ends or, with ``every``, stops repeating."""
    every: Duration | None = None
    """The interval between the starts of repetitions."""
    when: When | None = None
    """An event that triggers the fault; an alternative to ``at``."""
    sites: Literal["one", "both"] | None = None
    """With ``both``, the fault also hits the standby sites of its nodes, as a bug does. With
    ``one``, the default, a node that moves to its standby leaves the fault behind."""

    PHRASE: ClassVar[str] = "{who} had a fault ({kind})"
    """A plain-language template for the fault; ``{was}`` is "was" or "were". Required."""
    SUDDEN: ClassVar[bool] = False
    """Whether a report gives only the fault's start, because its duration is irrelevant."""
    OUTAGE: ClassVar[bool] = False
    """Whether the fault stops its nodes or blocks its links, whatever its fields are."""
    REBOOTS: ClassVar[bool] = False
    """Whether affected processes boot again from their disks when the fault ends."""
    CUTS_LINKS: ClassVar[bool] = False
    """Whether the fault cuts or degrades links, so that reconnecting a validator ends it."""
    PICKS_MESSAGES: ClassVar[bool] = False
    """Whether the fault selects single messages, which ordered or opaque traffic doesn't allow."""
    DAMAGES_DATA: ClassVar[bool] = False
    """Whether the fault damages durable data in a way that the node notices at its next boot."""
    DRIFTS: ClassVar[bool] = False
    """Whether the fault changes the speed of clocks and timers."""
    STEADY: ClassVar[bool] = False
    """Whether the fault treats each period of an idle network alike, so that idle time may be
    skipped. A fault that counts or collects messages, or draws what to send, is not steady."""
    ALWAYS_BY_DEFAULT: ClassVar[bool] = False
    """Whether the fault begins at time 0 if it has neither ``at`` nor ``when``."""
    ENDS_THEN: ClassVar[bool] = False
    """Whether the fault begins at time 0, with ``at`` or ``when`` marking its end."""
    WHY_NO_SITES: ClassVar[str] = ""
    """The reason why this kind of fault refuses ``sites``; empty if it takes the field."""

    @classmethod
    def required_choices(cls) -> tuple[tuple[str, str], ...]:
        """The pairs of fields of which a file must give one. The loader reports all that are
        missing at once, while ``__post_init__`` stops at its first error."""
        return () if cls.ALWAYS_BY_DEFAULT else (("at", "when"),)

    def __post_init__(self) -> None:
        if self.sites is not None and self.WHY_NO_SITES:
            raise ValueError(f"{self.kind} {self.WHY_NO_SITES}; remove the field `sites`")
        if self.at is not None and self.when is not None:
            raise ValueError("expected exactly one of the fields `at` and `when`")
        if self.at is None and self.when is None and not self.ALWAYS_BY_DEFAULT:
            raise ValueError("expected exactly one of the fields `at` and `when`")
        if self.every is not None:
            self._check_every()
        elif self.for_ is not None and self.until is not None:
            raise ValueError("the fields `for` and `until` can be combined only with `every`")
        if self.at is not None and self.until is not None and self.until <= self.at:
            raise ValueError("the field `until` must be later than `at`")
        if self.for_ == 0:
            raise ValueError("the field `for` must be above zero")
        self.check()

    def _check_every(self) -> None:
        if self.at is None:
            raise ValueError("the field `every` requires `at` and cannot be used with `when`")
        if not self.every:
            raise ValueError("the field `every` must be above zero")
        if self.length_us() is None:
            raise ValueError("the field `every` requires `for`, the duration of each repetition")
        if (self.length_us() or 0) >= self.every:
            raise ValueError("the field `for` must be shorter than `every`")

    @property
    def kind(self) -> str:
        """The fault's name in a scenario file."""
        return str(self.__struct_config__.tag)

    @property
    def hits_both_sites(self) -> bool:
        """Whether the fault also hits the standby sites of the nodes that it selects."""
        return self.sites == "both"

    def begins_us(self) -> int | None:
        """The fault's first start time; None if an event triggers it."""
        if self.ENDS_THEN or (self.at is None and self.when is None):
            return 0
        return self.at

    def length_us(self) -> int | None:
        """The duration of each occurrence; None if it lasts to ``until`` or never ends."""
        return self.for_

    def arranges_blocks(self) -> bool:
        """Whether the fault runs a user's attack with the hook ``on_propose``."""
        return False

    def makes_hostile(self) -> bool:
        """Whether affected nodes count as Byzantine, and so against the fault budget f."""
        return False

    def exceeds_crash_model(self) -> bool:
        """Whether the fault goes beyond what a crash-tolerant protocol must survive. Wrong clocks
        don't, and nor does data loss that a validator notices, because it then stays down."""
        return self.makes_hostile()

    def is_outage(self) -> bool:
        """Whether the fault stops nodes, or blocks messages and all their retransmissions."""
        return self.OUTAGE

    def is_steady(self) -> bool:
        """Whether idle time may be skipped during the fault. Its fields can overrule ``STEADY``."""
        return self.STEADY

    def inability(self) -> str:
        """The state, such as "disk-full", in which the fault keeps validators from voting; else "".
        It is a value of the enum ``Inability``."""
        return ""

    def check(self) -> None:
        """Validate the fields specific to this kind of fault. Raises ``ValueError``."""

    def meant_for(self, protocol: Declaration) -> Fault:
        """Return the fault with PBFT message types translated to those of ``protocol``."""
        del protocol
        return self

    def check_messages(self, protocol: Declaration) -> None:
        """Raise ``ValueError`` if the fault names messages that ``protocol`` lacks."""

    def selectors(self) -> tuple[str, ...]:
        raise NotImplementedError

    def effects(self) -> tuple[Effect, ...]:
        """What the fault does to messages or to running machines, if ``PHRASE`` can't say it."""
        return ()

    def is_selective(self) -> bool:
        """Whether the fault hits only certain links of its nodes, or certain messages."""
        return False

    def primitives(self) -> tuple[Primitive, ...]:
        """The actions that the simulator applies while the fault is active. Pure."""
        raise NotImplementedError


def index_by_kind(*families: Iterable[type[Fault]]) -> dict[str, type[Fault]]:
    """Index fault classes by their name in a scenario file, keeping their order."""
    return {str(fault.__struct_config__.tag): fault for family in families for fault in family}


class NodeFault(Fault, frozen=True, kw_only=True):
    """A fault's timing and, if it hits single nodes, its target in ``node`` or ``nodes``."""

    node: Selector | None = None
    """The affected node: an id, a display name such as ``"Central Bank"``, a position (``v0`` for
    the first validator), ``leader`` or ``primary`` (of the highest active view), ``random:2`` (two
    random validators), ``random:f``, ``role:exchange``, ``city:karachi``, ``owner:NAME`` or ``all``
    (validators). An id goes before any other meaning, and a name that two nodes share is refused.
    ``role:`` and ``random:`` pick only validators. ``owner:`` includes those that are added during
    the run, and a validator without an ``owner`` is its own. In ``link``, ``clog``, ``flapping``
    and ``mangle``, the field means the node's links in both directions.

    If a step admits a party, its id means the new node, and a fault that began earlier hits that
    node when it starts. Only a fault that is over before the step's planned time hits the party's
    client instead."""
    nodes: tuple[Selector, ...] = ()
    """The affected nodes; an alternative to ``node``."""

    @classmethod
    def required_choices(cls) -> tuple[tuple[str, str], ...]:
        return (*super().required_choices(), ("node", "nodes"))

    def __post_init__(self) -> None:
        super().__post_init__()
        if (self.node is None) == (not self.nodes):
            raise ValueError("expected exactly one of the fields `node` and `nodes`")

    def selectors(self) -> tuple[str, ...]:
        return self.nodes if self.node is None else (self.node,)


Ends = str | tuple[str, ...]
"""One selector or message type, or several. The loader checks them against the scenario."""


class LineFault(Fault, frozen=True, kw_only=True):
    """Base class of faults on the directed links ``from`` some nodes ``to`` others, or on all links
    of a ``node``."""

    from_: Ends = ()
    """The affected senders (for relayed messages, the relay). Left out: all other nodes."""
    to: Ends = ()
    """The affected receivers. Left out: all other nodes."""
    node: Ends | None = None
    """The nodes whose links are affected in both directions, instead of ``from`` and ``to``."""

    def __post_init__(self) -> None:
        super().__post_init__()
        if self.node and (self.from_ or self.to):
            raise ValueError(
                "the field `node` means both directions; remove it, or `from` and `to`"
            )
        if not self.selectors() and not self._may_be_everywhere():
            raise ValueError("expected the field `node`, or `from`, `to`, or both")

    def _may_be_everywhere(self) -> bool:
        return False

    def selectors(self) -> tuple[str, ...]:
        return several(self.node or (*several(self.from_), *several(self.to)))

    def is_selective(self) -> bool:
        return bool(self.from_ and self.to)

    def sources(self) -> tuple[str, ...]:
        """The selectors of the affected senders; all nodes if ``from`` is left out."""
        return several(self.node or self.from_) or (EVERYBODY,)

    def targets(self) -> tuple[str, ...]:
        """The selectors of the affected receivers; all nodes if ``to`` is left out."""
        return BOTH_WAYS if self.node else several(self.to) or (EVERYBODY,)


def is_picked_in_run(selector: str) -> bool:
    """Whether the nodes of a selector are known only once its fault begins."""
    return selector == "primary" or selector.startswith("random:")


def several(ends: Ends) -> tuple[str, ...]:
    """Normalise one selector or a tuple of selectors to a tuple."""
    return (ends,) if isinstance(ends, str) else ends

"""Faults of the network: links are cut, degraded or delayed, or single messages are affected.

Each class is one ``kind`` of a scenario's ``[[faults]]``. ``scenarios.faults.base`` explains the
class variables, and ``primitives()`` returns the basic actions that the simulator carries out. A
fault is *steady* if the simulator may skip idle time while it is active.
"""

from typing import Final

from msgspec.structs import asdict, replace

from consensus.declaration import Declaration
from scenarios.faults import primitives
from scenarios.faults.base import Ends, Fault, LineFault, NodeFault, Selector, Whole, several
from scenarios.faults.effects import Effect, Fate, OnMessages
from scenarios.faults.primitives import EVERYBODY, Cut, Flap, Primitive
from scenarios.values.units import PPM, Bandwidth, Duration, Probability

_CHANGES = ("loss", "latency", "bandwidth", "duplicate", "reorder", "corrupt")
_ACTIONS = ("drop", "delay", "duplicate", "replay", "corrupt", "hold", "hold_until")
_MAX_COPIES = 8


class Partition(Fault, frozen=True, kw_only=True, tag="partition"):
    """The network splits into groups that can't reach each other. Messages between groups are lost;
    within a group they arrive.

    Unlisted validators form one more group. An unlisted client joins its institution's validator,
    or reaches all nodes if there is none. ``bridge`` nodes reach every group. With ``asymmetric``,
    the first group still receives from the others but cannot send to them.
    """

    PHRASE = "{who} {was} cut off from the others"
    STEADY = True
    WHY_NO_SITES = "places standby sites by their cities (isolate can cut off both sites)"
    OUTAGE = True
    CUTS_LINKS = True

    groups: tuple[tuple[Selector, ...], ...]
    """The groups of nodes; messages pass only within a group."""
    asymmetric: bool = False
    """Only messages from the first group to the others are lost."""
    bridge: tuple[Selector, ...] = ()
    """Nodes that reach every group."""

    def check(self) -> None:
        if not self.groups or not all(self.groups):
            raise ValueError("the field `groups` needs at least one group, and none may be empty")
        named = self.selectors()
        twice = sorted({name for name in named if named.count(name) > 1})
        if twice:
            raise ValueError(f"the partition names these nodes twice: {', '.join(twice)}")

    def selectors(self) -> tuple[str, ...]:
        return (*(name for group in self.groups for name in group), *self.bridge)

    def primitives(self) -> tuple[Primitive, ...]:
        return (
            primitives.Partition(groups=self.groups, bridge=self.bridge, one_way=self.asymmetric),
        )


class Isolate(NodeFault, frozen=True, kw_only=True, tag="isolate"):
    """Nodes are cut off from the network. Each named node loses all incoming and outgoing messages,
    even among the named nodes."""

    PHRASE = "{who} {was} cut off"
    STEADY = True
    OUTAGE = True
    CUTS_LINKS = True

    def primitives(self) -> tuple[Primitive, ...]:
        nodes = self.selectors()
        return (
            Cut(sources=nodes, targets=(EVERYBODY,)),
            Cut(sources=(EVERYBODY,), targets=nodes),
        )


class Link(LineFault, frozen=True, kw_only=True, tag="link"):
    """Degraded links between nodes. It affects all links of a ``node``, or only the direction
    ``from`` some nodes ``to`` others."""

    PHRASE = "some connections were bad"
    STEADY = True
    CUTS_LINKS = True

    loss: Probability | None = None
    """The probability of message loss, in addition to ``network.loss``."""
    latency: Duration | None = None
    """The one-way latency, replacing ``network.latency``; jitter still applies."""
    bandwidth: Bandwidth | None = None
    """The bandwidth of each link; the limit of the sender's network card also applies."""
    duplicate: Probability | None = None
    """The probability that a message arrives twice, replacing the network's setting."""
    reorder: Probability | None = None
    """The probability of an extra delay that reorders a message, replacing the network's setting.
    """
    corrupt: Probability | None = None
    """The probability that one field is corrupted in transit, invalidating the signature."""

    def check(self) -> None:
        if all(getattr(self, name) is None for name in _CHANGES):
            raise ValueError(f"expected at least one of the fields {', '.join(_CHANGES)}")

    def is_outage(self) -> bool:
        return PPM in (self.loss, self.corrupt)

    def is_steady(self) -> bool:
        return self.STEADY and self.corrupt is None  # the damaged field is drawn for each message

    def effects(self) -> tuple[Effect, ...]:
        if self.loss == PPM:
            return (OnMessages("lost"),)
        effects = (
            OnMessages("lost", self.loss or 0),
            OnMessages("delayed", PPM if self.latency else 0, delay_us=self.latency or 0),
            OnMessages("throttled", PPM if self.bandwidth else 0, 0, self.bandwidth or 0),
            OnMessages("damaged", self.corrupt or 0),
            OnMessages("reordered", self.reorder or 0),
            OnMessages("duplicated", self.duplicate or 0),
        )
        return tuple(effect for effect in effects if effect.share_ppm)

    def primitives(self) -> tuple[Primitive, ...]:
        link = primitives.Link(
            sources=self.sources(),
            targets=self.targets(),
            loss_ppm=self.loss,
            latency_us=self.latency,
            bandwidth_bps=self.bandwidth,
            duplicate_ppm=self.duplicate,
            reorder_ppm=self.reorder,
        )
        if self.corrupt is None:
            return (link,)
        corrupt = primitives.Corrupt(
            sources=self.sources(), targets=self.targets(), ppm=self.corrupt
        )
        return (link, corrupt)


class Clog(LineFault, frozen=True, kw_only=True, tag="clog"):
    """Links buffer all messages, then release them at once. Messages sent during the fault arrive
    together when it ends, or at their normal time if that is later. Messages already in flight are
    unaffected."""

    PHRASE = "some connections held everything back"
    OUTAGE = True
    CUTS_LINKS = True

    def effects(self) -> tuple[Effect, ...]:
        return (OnMessages("held"),)

    def primitives(self) -> tuple[Primitive, ...]:
        return (primitives.Clog(sources=self.sources(), targets=self.targets()),)


class Flapping(LineFault, frozen=True, kw_only=True, tag="flapping"):
    """Links repeatedly fail and recover. While down, they lose messages in both directions."""

    PHRASE = "some connections kept failing"
    CUTS_LINKS = True

    down: Duration
    """The duration of each outage. The fault begins with an outage."""
    up: Duration
    """The time between outages."""
    one_way: bool = False
    """Whether only the direction from ``from`` to ``to`` is affected."""

    def check(self) -> None:
        if not self.down or not self.up:
            raise ValueError("the fields `down` and `up` must be above zero")
        if self.node and self.one_way:
            raise ValueError("the field `one_way` needs `from` or `to` instead of `node`")

    def primitives(self) -> tuple[Primitive, ...]:
        there = Flap(
            sources=self.sources(), targets=self.targets(), down_us=self.down, up_us=self.up
        )
        back = replace(there, sources=there.targets, targets=there.sources)
        return (there,) if self.one_way or self.node else (there, back)


class Mangle(LineFault, frozen=True, kw_only=True, tag="mangle"):
    """Only messages that match are lost, delayed, repeated or damaged. A message must match all
    given fields. If several such faults match a message, all of them act on it."""

    PHRASE = "some messages were lost, late or damaged"
    STEADY = True
    PICKS_MESSAGES = True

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
    hold_until: Ends | None = None
    """Message types, such as ``packet:vote``. The message is held until its receiver has sent one
    of them in a later view than the message's own, or until the fault ends. On an ordered link, the
    connection may reset meanwhile."""
    hold: bool | None = None
    """The message is held until the fault ends. A released message still waits for any other hold
    or ``clog`` that selects it. On an ordered link, a held message blocks those behind it."""
    picks: tuple[Whole, ...] | None = None
    """Affect only the matching messages with these numbers: ``[2, 5]`` selects the second and
    fifth. The test kit saves the choices of a filter function here; they fit only the seed and the
    faults with which they were made."""

    def _may_be_everywhere(self) -> bool:
        return True

    def check(self) -> None:
        given = [name for name in _ACTIONS if getattr(self, name) not in (None, False)]
        if len(given) != 1:
            raise ValueError(f"expected exactly one of the fields {', '.join(_ACTIONS)}")
        if self.hold_until == ():
            raise ValueError("the field `hold_until` needs at least one message type")
        if self.nth == 0:
            raise ValueError("the field `nth` must be at least 1")
        if self.picks is not None and self.nth is not None:
            raise ValueError("`nth` can't be combined with `picks` or a function; remove `nth`")
        if self.picks and 0 in self.picks:
            raise ValueError("the numbers in the field `picks` must be at least 1")
        if self.duplicate is not None and not 1 <= self.duplicate <= _MAX_COPIES:
            raise ValueError(f"the field `duplicate` must be 1 to {_MAX_COPIES} copies")
        if not self.probability:
            raise ValueError("the field `probability` must be above zero")

    def picks_some(self) -> bool:
        """Whether the fault picks messages by their number or view."""
        return (self.nth, self.picks, self.view) != (None, None, None)

    def is_outage(self) -> bool:
        always = self.probability == PPM and not self.picks_some()
        return always and bool(self.drop or self.corrupt or self.hold or self.hold_until)

    def is_steady(self) -> bool:
        draws_for_all = self.probability < PPM and not self.type
        return self.STEADY and not (self.hold or self.hold_until or draws_for_all)

    def is_selective(self) -> bool:
        return bool(self.type) or self.sequence is not None or super().is_selective()

    def meant_for(self, protocol: Declaration) -> Mangle:
        """Translate the message types into the names that ``protocol`` uses for them."""

        def translated(types: Ends) -> Ends:
            own_types = tuple(map(protocol.own_type, several(types)))
            return types if own_types == several(types) else own_types

        hold_until = self.hold_until and translated(self.hold_until)
        return replace(self, type=translated(self.type), hold_until=hold_until)

    def check_messages(self, protocol: Declaration) -> None:
        protocol.check_types((*several(self.type), *several(self.hold_until or ())))
        if self.corrupt is None:
            return
        kinds = [name.partition(":")[0] for name in several(self.type) or protocol.types]
        fields = sorted({n for kind in kinds for n in protocol.types[kind].__struct_fields__})
        if self.corrupt not in fields:
            raise ValueError(f'no field "{self.corrupt}" to corrupt; one of {", ".join(fields)}')

    def effects(self) -> tuple[Effect, ...]:
        actions: dict[Fate, object] = {
            "lost": self.drop,
            "delayed": self.delay,
            "duplicated": self.duplicate,
            "replayed": self.replay is not None,
            "damaged": self.corrupt,
            "held": self.hold or self.hold_until,
        }
        share_ppm = None if self.picks_some() else self.probability
        fates = (fate for fate, is_set in actions.items() if is_set)
        return tuple(OnMessages(fate, share_ppm, self.delay or 0) for fate in fates)

    def primitives(self) -> tuple[Primitive, ...]:
        action = primitives.Mangle(
            sources=self.sources(),
            targets=self.targets(),
            types=several(self.type),
            view=self.view,
            sequence=self.sequence,
            nth=self.nth if self.picks is None else primitives.PICKED,
            ppm=self.probability,
            drop=self.drop,
            delay_us=self.delay or 0,
            copies=self.duplicate or 0,
            replay_us=self.replay,
            field=self.corrupt,
        )
        if not (self.hold or self.hold_until):
            return (action,)
        return (primitives.Hold(**asdict(action), until_types=several(self.hold_until or ())),)


class Priorities(Fault, frozen=True, kw_only=True, tag="priorities"):
    """Nodes are ranked; messages to lower ranks take longer, and the ranking changes. Messages to
    the first node of ``order`` take their usual time, and messages to each next one ``step`` longer
    than to the one before. Messages to other nodes take their usual time.

    After PCT (Burckhardt et al., "A Randomized Scheduler with Probabilistic Guarantees of Finding
    Bugs", ASPLOS 2010): the task with the highest priority runs first, and at a few change points
    the running one gets the lowest. Here delays replace the strict order, as clocks and time-outs
    continue. No message is lost.
    """

    PHRASE = "some messages were held back"
    STEADY = True

    order: tuple[Selector, ...]
    """The nodes, from the highest priority to the lowest."""
    step: Duration
    """The extra delay for each place further down ``order``."""
    changes: tuple[Whole, ...] = ()
    """Change points: the receiver of the message with this number becomes the last. Messages to
    these nodes are counted from 1 since the fault began."""

    def check(self) -> None:
        if len(self.order) < 2:
            raise ValueError("the field `order` needs at least two nodes")
        if len(set(self.order)) < len(self.order):
            raise ValueError("the field `order` names a node twice")
        if not self.step:
            raise ValueError("the field `step` must be above zero")
        if 0 in self.changes:
            raise ValueError("the message numbers in the field `changes` must be at least 1")

    def selectors(self) -> tuple[str, ...]:
        return self.order

    def effects(self) -> tuple[Effect, ...]:
        return (OnMessages("delayed", None),)

    def primitives(self) -> tuple[Primitive, ...]:
        return (primitives.Priorities(nodes=self.order, step_us=self.step, changes=self.changes),)


FAMILY: Final = (Partition, Isolate, Link, Clog, Flapping, Mangle, Priorities)

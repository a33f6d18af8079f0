"""Generates single random faults for a search, with one function (a *drawer*) per fault kind.

Each drawer returns the keyword arguments of a fault, usually without its timing. To explore a new
kind, write its drawer and add it to ``DRAWERS``. Probabilities and factors are in parts per
million. The argument ``draw`` has the random ``stream``, the ``cast`` (the validators, protocol
and view-change time-out), and the ``budget``: how many more validators may become Byzantine.
"""

from collections.abc import Callable, Iterable
from typing import Any, Final

from chainsim.explore.generate.faults import reconfiguration
from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.model import BYZANTINE, FaultModel
from consensus.declaration import Declaration
from consensus.declaring.external import Packet
from consensus.messages import Checkpoint, Status
from scenarios.faults import FAULTS, Fault
from scenarios.support.rng import PPM


def message_types(protocol: Declaration) -> tuple[str, ...]:
    """Return the message types that a Byzantine validator may withhold or a link may mangle."""
    # ``agreement`` has the types of the normal case, and ``moves`` those of a view change.
    return (*protocol.agreement, Checkpoint.TYPE, *protocol.moves, Status.TYPE)


def link_changes(protocol: Declaration) -> tuple[str, ...]:
    """Return the fields of a ``link`` fault that the protocol must withstand."""
    disorder = () if protocol.links == "ordered" else ("duplicate", "reorder")
    # Corruption is left out if the protocol tolerates only crashes, or if chainsim can't read its
    # messages (``opaque``).
    trusts_messages = protocol.opaque or protocol.fault_model == "crash"
    return ("loss", "latency", *disorder, *(() if trusts_messages else ("corrupt",)))


def _crash_fields(draw: Draw) -> dict[str, Any]:
    # A validator that loses its disk may contradict its own votes, so it counts as Byzantine.
    if draw.budget > 0 and draw.stream.chance(100_000):
        return {**draw.make_byzantine(), "mode": "amnesia"}
    return draw.victims()


def _partition_fields(draw: Draw) -> dict[str, Any]:
    """Split the validators in two. The cut may be one-way, or one node may reach both sides."""
    first, second = draw.split()
    fields: dict[str, Any] = {"groups": (first, second)}
    if draw.stream.chance(200_000):
        fields["asymmetric"] = True
    elif len(second) > 1 and draw.stream.chance(200_000):
        fields["groups"] = (first, second[1:])
        fields["bridge"] = second[:1]
    return fields


def _link_fields(draw: Draw) -> dict[str, Any]:
    """Draw loss, delay, duplication, reordering or corruption on a link."""
    stream = draw.stream
    fields = draw.ends()
    changes = stream.sample(link_changes(draw.cast.protocol), 1 + stream.below(2))
    for change in sorted(changes):
        if change == "latency":
            fields[change] = draw.cast.timeout_us * stream.between(1, 8) // 8
        else:
            fields[change] = stream.between(1, 10) * 100_000
    return fields


def _flapping_fields(draw: Draw) -> dict[str, Any]:
    timeout_us = draw.cast.timeout_us
    down_us, up_us = (timeout_us >> draw.stream.below(5) for _ in range(2))
    return {**draw.ends(), "down": down_us, "up": up_us, "one_way": draw.stream.chance(300_000)}


def _mangle_fields(draw: Draw) -> dict[str, Any]:
    """Draw a fault that drops, delays, duplicates, replays or corrupts matching messages."""
    stream = draw.stream
    fields = draw.ends() if stream.chance(500_000) else {}
    protocol = draw.cast.protocol
    # The types of the normal case are listed twice, and so are twice as likely.
    kind = stream.pick((*message_types(protocol), *protocol.agreement))
    if protocol.opaque:
        kind = Packet.TYPE
    if stream.chance(800_000):
        fields["type"] = kind
    fields["probability"] = stream.pick((200_000, 600_000, PPM, PPM))
    match stream.below(8):
        case 0 | 1 | 2 | 3:
            fields["drop"] = True
        case 4:
            fields["delay"] = draw.cast.timeout_us >> stream.below(6)
        case 5:
            fields["duplicate"] = 1 + stream.below(3)
        case 6:
            fields["replay"] = draw.length_us()
        case _ if "corrupt" not in link_changes(protocol):
            fields["drop"] = True
        case _:
            fields["type"] = kind
            names = protocol.types[kind].__struct_fields__
            semantic = tuple(name for name in names if name in _SEMANTIC_FIELDS) or names
            fields["corrupt"] = stream.pick(semantic if stream.chance(700_000) else names)
    return fields


def _power_loss_fields(draw: Draw) -> dict[str, Any]:
    nodes = draw.some(len(draw.cast.ids))
    return {"nodes": nodes, "boundary": draw.stream.pick(("written", "synced"))}


def _bit_rot_fields(draw: Draw) -> dict[str, Any]:
    """Draw the fields of a fault that corrupts a validator's log or blocks on disk. The validator
    counts against f, because enough peers must keep intact copies."""
    area = draw.stream.pick(("log", "blocks"))
    return {**draw.make_byzantine(), "area": area, "records": 1 + draw.stream.below(3)}


_SEMANTIC_FIELDS: Final = ("view", "sequence", "digest", "stable", "executed")
"""Fields whose damage changes the meaning of a message instead of making it invalid."""

DRAWERS: Final[dict[str, Callable[[Draw], dict[str, Any]]]] = {
    "crash": _crash_fields,
    "restart": Draw.victims,
    "pause": Draw.victims,
    "slow": lambda draw: {**draw.victims(), "factor": PPM * draw.stream.pick((5, 50, 500))},
    "late-start": Draw.victims,
    "partition": _partition_fields,
    "isolate": Draw.victims,
    "link": _link_fields,
    "clog": Draw.ends,
    "flapping": _flapping_fields,
    "mangle": _mangle_fields,
    "slow-fsync": lambda draw: {**draw.victims(), "factor": PPM * draw.stream.pick((5, 50))},
    "lost-fsync": Draw.make_byzantine,
    "torn-write": Draw.victims,
    "bit-rot": _bit_rot_fields,
    "full": Draw.victims,
    "power-loss": _power_loss_fields,
    **reconfiguration.DRAWERS,
}
"""Drawer functions by fault kind. ``rare_faults`` has those of clocks and client attacks."""

NO_DRAWER: Final = {
    BYZANTINE: "the module byzantine draws it, within the fault budget",
    "send-message": "it needs a message that a test has made; Byzantine behaviours forge their own",
    "fire-timer": "it needs a timer that is running; change-view and clock faults time out early",
    "priorities": "only the strategy pct draws it",
    "stage": "the module schedules draws whole sequences of them",
}
"""The reason why a fault kind has no drawer function."""

_WEIGHTS: Final = {
    "partition": 6,
    "mangle": 6,
    "link": 4,
    "isolate": 4,
    "crash": 4,
    **dict.fromkeys(reconfiguration.DRAWERS, 1),
}
"""Relative frequencies of kinds (default 2). Faults that split quorums find the most bugs, so they
are frequent. Reconfigurations are rare, because each makes the run a dozen blocks longer."""

COSTLY: Final = ("lost-fsync", "bit-rot")
"""Kinds that use up the budget, as their victim counts as Byzantine. Without any budget left, a
crash is drawn instead."""

NEED_CRASH: Final = ("slow-fsync", "lost-fsync", "torn-write", "bit-rot")
"""Kinds that matter most when the machine goes down, so a crash is often drawn with them."""


def weighted_kinds(kinds: Iterable[str]) -> list[str]:
    """Repeat each fault kind according to its weight, for a uniform pick."""
    return [kind for kind in kinds for _ in range(_WEIGHTS.get(kind, 2))]


def drawn_kinds(model: FaultModel) -> tuple[str, ...]:
    """Return the fault kinds that may be generated under ``model``, including ``byzantine``."""
    known = (*DRAWERS, BYZANTINE)
    return tuple(kind for kind in known if not model.kinds or kind in model.kinds)


def draw_faults(draw: Draw, kind: str) -> list[Fault]:
    """Draw one temporary fault of ``kind`` within the budget; a disk fault often adds a crash."""
    if (kind in COSTLY and draw.budget < 1) or not reconfiguration.may_change(draw, kind):
        kind = "crash"
    fields = DRAWERS[kind](draw)
    victims: dict[str, Any] = {k: v for k, v in fields.items() if k in ("node", "nodes")}
    faults = [_timed_fault(draw, kind, fields)]
    if kind in NEED_CRASH and draw.stream.chance(700_000):
        crash: dict[str, Any] = {**victims, "for_": draw.length_us()}
        first = faults[0]
        if first.at is not None:
            crash["at"] = first.at + draw.stream.below(first.for_ or draw.cast.timeout_us)
        else:
            crash["when"] = first.when
        faults.append(FAULTS["crash"](**crash))
    return faults


def _timed_fault(draw: Draw, kind: str, fields: dict[str, Any]) -> Fault:
    """Build a fault, with a random duration and start time or trigger unless ``at`` is given."""
    stream = draw.stream
    if "at" in fields:
        return FAULTS[kind](**fields)
    # For a late start, ``at`` is when the fault ends, so it has no duration.
    from_start = FAULTS[kind].ENDS_THEN
    if not from_start:
        fields["downtime" if kind == "restart" else "for_"] = draw.length_us()
    # A late start gets no trigger: the awaited event might need the very nodes that are not up yet.
    if not from_start and stream.chance(draw.model.triggered):
        fields["when"] = draw.trigger(fields)
    else:
        fields["at"] = draw.moment_us()
    return FAULTS[kind](**fields)

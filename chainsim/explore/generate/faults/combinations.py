"""Adds pairs of faults to a random scenario, to find bugs that need both at once.

Independent random faults would almost never produce these pairs. Each ``with_`` function gets a
scenario whose other faults are already chosen, and sometimes adds its pair. ``draw`` has the random
stream, the remaining budget of faulty validators, and the validators and protocol (``draw.cast``).

A *change* names one alteration of a message field, such as "prepare.view=next", which the Byzantine
behaviour ``wrong-field`` makes. An *opaque* protocol is one whose messages can't be read.
"""

from typing import Final

from msgspec.structs import replace

from chainsim.explore.generate.budget import Usage
from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.faults.single_faults import drawn_kinds, message_types
from chainsim.explore.generate.limits import may_shrink_windows, with_short_window
from chainsim.explore.generate.model import BYZANTINE, behaviours_of, possible
from consensus.declaration import Declaration
from consensus.parameters import CLOCK_DRIFT_US
from nodes.byzantine.forging.one_change import SIGNATURE, changes_of
from scenarios.faults import Fault, When
from scenarios.faults.byzantine import ByzantineFault
from scenarios.faults.network import Isolate
from scenarios.faults.process import Crash
from scenarios.schema import Scenario
from scenarios.support.rng import PPM, Stream

CHANCE: Final = 150_000
"""Probability (ppm) of each combination, in a run whose fault budget has room for it. It is low
because a faulty leader or a missing validator can mask the bugs that the other faults aim at."""
SILENCE_CHANCE: Final = 400_000
"""Probability (ppm) of a validator that sends only one type of message. It is higher than
``CHANCE`` because few runs can spare a validator for it, and there are many types to try."""
LEADER_CHANCE: Final = 700_000
"""Probability (ppm) that the nearly silent validator is the first leader, where it hurts most."""
ANY_TYPE: Final = 150_000
"""Probability (ppm) that the type which it still sends may also be a rarely used one."""
FORGED_TYPES: Final = 3
"""The number of message types that get two alterations in one run."""
SECOND_CHANGES: Final = 4
"""The number of random second alterations for each type, besides those of its signatures."""
POSTPONING: Final = ("epoch=next", "view=next", "view=far", "sequence=next", "sequence=far")
"""The changes after which a receiver may buffer a message, and handle it later on another path."""


def with_two_alterations(draw: Draw, scenario: Scenario) -> Scenario:
    """Sometimes let a Byzantine validator send messages that are wrong in two ways.

    One alteration can lead a message past the check that would refuse the other. Two faults of one
    validator apply in sequence, so the second alters the messages that the first has forged.
    """
    stream, protocol = draw.stream, draw.cast.protocol
    if not _may_draw(draw, "wrong-field") or not stream.chance(CHANCE):
        return scenario
    node = draw.forger(draw.cast.leaders[:1])
    if node is None:
        return scenario
    types = stream.sample(message_types(protocol), FORGED_TYPES)
    if _may_draw(draw, "bad-block-time") and stream.chance(PPM // 2):
        # The first alteration is a proposal dated in the future. It replaces the true one, which
        # would take its slot. Its date must arrive before the view times out.
        types = [protocol.agreement[0]]
        ahead_us = CLOCK_DRIFT_US + draw.cast.timeout_us * stream.between(1, 4) // 8
        first = ByzantineFault(node=node, behaviour="bad-block-time", chance=0, delay=ahead_us)
    else:
        changes = tuple(_first_change(draw, type_) for type_ in types)
        first = ByzantineFault(node=node, behaviour="wrong-field", changes=changes)
    changes = tuple(change for type_ in types for change in _second_changes(draw, type_))
    return _with(
        scenario, first, ByzantineFault(node=node, behaviour="wrong-field", changes=changes)
    )


def _first_change(draw: Draw, type_: str) -> str:
    """Pick a change to one field of a message; half of the time, one that postpones it."""
    known = changes_of(draw.cast.protocol.types[type_])
    postponing = [change for change in known if change.partition(".")[2] in POSTPONING]
    return draw.stream.pick(postponing if draw.stream.chance(PPM // 2) else known)


def _second_changes(draw: Draw, type_: str) -> list[str]:
    """Pick a few changes to a message, and one to each signature in it: signatures cost the most
    to check, so their checks are the likeliest to be put off or skipped."""
    known = changes_of(draw.cast.protocol.types[type_])
    signatures = [change for change in known if change.endswith(f".{SIGNATURE}=next")]
    changes = list(dict.fromkeys((*signatures, *draw.stream.sample(known, SECOND_CHANGES))))
    draw.stream.shuffle(changes)  # a buffer may keep only the first copy
    return changes


def with_one_type_sent(draw: Draw, scenario: Scenario) -> Scenario:
    """Sometimes make another validator, often the first leader, send only one type of message. A
    faulty protocol may take that as a sign of life, and wait for its other messages for ever."""
    stream, protocol = draw.stream, draw.cast.protocol
    if not _may_draw(draw, "silent") or draw.budget < 1 or not stream.chance(SILENCE_CHANCE):
        return scenario
    candidates = draw.cast.leaders[:1] if stream.chance(LEADER_CHANCE) else draw.cast.ids
    node, unsent = draw.make_byzantine(candidates)["node"], all_types_but_one(protocol, stream)
    at_us = stream.pick((None, draw.moment_us()))
    return _with(scenario, ByzantineFault(node=node, behaviour="silent", types=unsent, at=at_us))


def all_types_but_one(protocol: Declaration, stream: Stream) -> tuple[str, ...]:
    """Pick one of the protocol's message types, and return all the others."""
    sent = stream.pick(
        tuple(protocol.types) if stream.chance(ANY_TYPE) else message_types(protocol)
    )
    return tuple(type_ for type_ in protocol.types if type_ != sent)


def with_needed_laggard(draw: Draw, scenario: Scenario) -> Scenario:
    """Sometimes isolate a validator until it needs a state transfer. Then crash so many others that
    no quorum is left without it, so that the chain stops if its recovery is faulty.

    The crashes are triggered by its next blocks, or by the transfer if the protocol reports that.
    """
    stream, cast = draw.stream, draw.cast
    if not {"isolate", "crash"} <= set(drawn_kinds(draw.model)) or not stream.chance(CHANCE):
        return scenario
    usage = Usage(scenario)
    honest = [id_ for id_ in cast.ids if id_ not in usage.faulty]
    # ``quorum_margin`` is the number of validators that can fail with a quorum left.
    if not cast.f or not 0 <= usage.quorum_margin < len(honest) or not may_shrink_windows(scenario):
        return scenario
    laggard, *crashed = stream.sample(honest, 1 + usage.quorum_margin)
    crashed += usage.faulty  # a Byzantine validator might vote in the laggard's place
    at_us = 1 + stream.below(cast.timeout_us // 4 + 1)
    back_us = at_us + cast.timeout_us * stream.between(2, 6)
    when = When(event="executed", node=laggard, since=back_us, count=stream.between(1, 3))
    if not cast.protocol.opaque:
        scenario = with_short_window(scenario, draw.model)
        when = stream.pick((when, When(event="state-transferred", node=laggard)))
    away = Isolate(node=laggard, at=at_us, until=back_us)
    crashes = [Crash(node=node, when=when) for node in draw.ordered(crashed)]
    return _with(scenario, away, *crashes)


def _may_draw(draw: Draw, behaviour: str) -> bool:
    """Whether the fault model allows a behaviour, and the protocol names its types of message."""
    model, protocol = draw.model, draw.cast.protocol
    if protocol.opaque or not model.byzantine or BYZANTINE not in drawn_kinds(model):
        return False
    return behaviour in possible(behaviours_of(model), protocol)


def _with(scenario: Scenario, *faults: Fault) -> Scenario:
    return replace(scenario, faults=(*scenario.faults, *faults))

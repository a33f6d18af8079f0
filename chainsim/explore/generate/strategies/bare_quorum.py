"""Draws runs that end with a bare quorum, in which no honest validator can be spared.

With more than a quorum of working validators, nobody notices if one has recovered badly. And with
many good *sources* (peers that serve a state transfer), nobody notices if a transfer can't switch
away from a bad one. So these runs remove all that slack:

1. One validator, the *laggard*, is away while the chain grows, and meets faults when it returns.
2. During or after that return, f others, the *deserters*, stop voting for good.
3. The load goes on for more than a window of blocks, so the laggard must vote and move its
   watermarks.
"""

from typing import Any, Final

from msgspec.structs import replace

from chainsim.explore.generate.environment import draw_environment, with_faults
from chainsim.explore.generate.faults.byzantine import with_minimal_deviations
from chainsim.explore.generate.faults.combinations import all_types_but_one
from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.faults.obstacles import Absence, draw_obstacles
from chainsim.explore.generate.faults.single_faults import message_types
from chainsim.explore.generate.limits import can_add_traffic, with_short_window, with_small_pieces
from chainsim.explore.generate.model import FaultModel, cast_of
from chainsim.explore.generate.options import with_drawn_options, with_drawn_timeout_cap
from consensus.messages import Reply, Request
from scenarios.derived_facts import protocol_declaration
from scenarios.faults import FAULTS, Fault, When
from scenarios.faults.byzantine import ByzantineFault
from scenarios.faults.network import Mangle
from scenarios.faults.process import Crash
from scenarios.schema import ClientSettings, Scenario
from scenarios.support.rng import PPM, Stream
from scenarios.values.units import HOUR_US
from scenarios.workload.transfers import Transfers

CHANCE: Final = 220_000
"""Probability (ppm) that a seed gets a bare-quorum run instead of its faults at random times."""
ENTRY_CHANCE: Final = 300_000
"""Probability (ppm) that the clients of a bare-quorum run send through chosen validators (entry
nodes)."""
CRASH_CHANCE: Final = 250_000
"""Probability (ppm) that a deserter is an honest source, which crashes after the transfer."""
ONE_TYPE_CHANCE: Final = 300_000
"""Probability (ppm) that a deserter goes on sending one type of message."""
DESERTIONS: Final = (0, 2, 4, 8, 14)
"""The possible numbers of time-outs from the laggard's return to the desertion. An early desertion
stops the chain until the laggard votes. With a late one, the chain goes on, and new checkpoints
overtake the laggard's state transfer."""


def draw_bare_quorum(
    base: Scenario, model: FaultModel, seed: int, offered_ppm: int = PPM
) -> Scenario | None:
    """Return a bare-quorum scenario for some seeds, if the base scenario and the fault model allow
    it; otherwise None. ``offered_ppm`` is the share of all seeds for which this function is
    called."""
    stream = Stream(seed, "explore/bare-quorum")
    if not stream.chance(min(PPM, CHANCE * PPM // offered_ppm)) or not _is_allowed(base, model):
        return None
    # The additional blocks are costly, so take the smallest of three random sizes.
    sizes = model.sizes and (min(stream.pick(model.sizes) for _ in range(3)),)
    scenario = draw_environment(base, replace(model, sizes=sizes, slow_network=0), seed, stream)
    cast = cast_of(scenario)
    if not cast.f:
        return None
    draw = Draw(stream, cast, model, rare=Stream(seed, "explore/deserters"))
    absence = _draw_absence(draw)
    desertion_us = absence.until_us + cast.timeout_us * stream.pick(DESERTIONS)
    away: dict[str, Any] = {"node": absence.laggard, "at": absence.at_us, "until": absence.until_us}
    faults = [FAULTS[stream.pick(("isolate", "crash"))](**away)]
    for deserter in absence.deserters:
        faults += _desertion_faults(draw, deserter, absence.laggard, desertion_us)
    faults += [*draw_obstacles(draw, absence), _late_fault(draw, desertion_us)]
    if scenario.clients is None and stream.chance(ENTRY_CHANCE):
        failing = stream.sample((absence.laggard, absence.deserters[0]), stream.below(3))
        scenario = replace(scenario, clients=ClientSettings(via=(*failing, absence.sources[0])))
        lost = stream.pick((Request.TYPE, Reply.TYPE))
        faults.append(Mangle(type=lost, drop=True, at=draw.moment_us(), for_=cast.timeout_us))
    else:  # Only without entry nodes, because a client would trust a Byzantine one's replies.
        faults = with_minimal_deviations(faults, scenario, model, losses=False)
    faulty = with_faults(_with_growing_chain(draw, scenario, desertion_us), faults)
    # ``with_faults`` keeps only the faults that fit. None does if the base can't take the new load.
    return with_drawn_timeout_cap(with_drawn_options(faulty, model)) if faulty.faults else None


def _is_allowed(base: Scenario, model: FaultModel) -> bool:
    """Whether the protocol recovers as chainsim's PBFT or QBFT does, and any fault and traffic may
    be added."""
    protocol = protocol_declaration(base)
    is_restricted = model.kinds or model.behaviours or not model.byzantine or base.faults
    takes_load = can_add_traffic(base, model)
    return (protocol.specified or protocol.qbft_rules) and takes_load and not is_restricted


def _draw_absence(draw: Draw) -> Absence:
    """Assign the roles, and take the laggard away for three to seven time-outs."""
    stream, cast = draw.stream, draw.cast
    laggard, *others = stream.sample(cast.ids, len(cast.ids))
    at_us = 1 + stream.below(cast.timeout_us >> stream.below(3) or 1)
    until_us = at_us + stream.between(3 * cast.timeout_us, 7 * cast.timeout_us)
    return Absence(laggard, tuple(others[: cast.f]), tuple(others[cast.f :]), at_us, until_us)


def _desertion_faults(draw: Draw, node: str, laggard: str, at_us: int) -> list[Fault]:
    """Make ``node`` a source that forges states or ignores the laggard, and stop its votes. Or let
    it serve the laggard correctly, and crash as the transfer ends."""
    stream, protocol = draw.stream, draw.cast.protocol
    if draw.rare.chance(CRASH_CHANCE):
        return [Crash(node=node, when=When(event="state-transferred", node=laggard))]
    ignored = stream.pick((("state", "certified-batch"), tuple(protocol.types)))
    ignores = ByzantineFault(node=node, behaviour="withhold", receivers=(laggard,), types=ignored)
    forges = ByzantineFault(node=node, behaviour="bogus-state", chance=PPM)
    unsent = stream.pick(((), (*message_types(protocol), Reply.TYPE)))  # none named means all
    if draw.rare.chance(ONE_TYPE_CHANCE):
        unsent = all_types_but_one(protocol, draw.rare)
    silence = ByzantineFault(node=node, behaviour="silent", types=unsent, at=at_us)
    return [stream.pick((ignores, forges)), silence]


def _late_fault(draw: Draw, desertion_us: int) -> Fault:
    """Draw a crash or message loss after the desertion, when every remaining vote is needed."""
    at_us = desertion_us + draw.stream.below(3 * draw.cast.timeout_us)
    during: dict[str, Any] = {"at": at_us, "for_": draw.cast.timeout_us + draw.length_us()}
    lost = tuple(draw.stream.sample(message_types(draw.cast.protocol), 3))
    loss = Mangle(type=lost, drop=True, **draw.ends(), **during)
    return draw.stream.pick((loss, Crash(nodes=draw.some(3), **during)))


def _with_growing_chain(draw: Draw, scenario: Scenario, desertion_us: int) -> Scenario:
    """Shrink the window, and add a load of one payment per time-out. The load lasts for more than a
    window of blocks after the desertion."""
    interval, timeout_us = draw.stream.pick((1, 1, 2)), draw.cast.timeout_us
    scenario = with_short_window(scenario, draw.model, interval)
    stop_us = desertion_us + (2 * interval + 4) * timeout_us
    load = Transfers(rate=HOUR_US // timeout_us, start=timeout_us, stop=stop_us, arrivals="even")
    scenario = replace(scenario, workload=(*scenario.workload, load))
    return with_small_pieces(scenario, draw.model)

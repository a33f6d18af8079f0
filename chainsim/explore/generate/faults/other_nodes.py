"""Adds random observers to a scenario, and random faults of observers and clients, for ``explore``.

A *full* observer executes every block. A *light* observer only asks validators for proofs of
checkpoints, balances and receipts. A Byzantine validator may forge those, by sending copies with
one field altered. Such a *change* is named by the field's path, with a dot for each level of
nesting.

``base`` is the user's scenario, and ``scenario`` already has its other random faults. A ``Draw``
holds the random ``stream``, the allowed faults (``model``), and the validators and timing
(``cast``). All faults added here end, and only a validator that forges proofs counts against f.
"""

from collections.abc import Collection, Iterable
from typing import Any, Final

from msgspec.structs import replace

from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.faults.single_faults import drawn_kinds
from chainsim.explore.generate.fixed_set import has_fixed_set
from chainsim.explore.generate.limits import MAX_LOAD_TIMEOUTS
from chainsim.explore.generate.model import BYZANTINE, FaultModel, behaviours_of, is_slow, possible
from consensus.messages import BalanceProof, Headers, Message, ReceiptProof, Reply, StateProof
from nodes.byzantine.forging.malformed import SHAPE
from nodes.byzantine.forging.one_change import changes_of
from scenarios.derived_facts import full_observers, is_long_run, ledger_nodes, light_observers
from scenarios.faults import FAULTS, Fault, When
from scenarios.faults.base import SENT
from scenarios.faults.byzantine import ByzantineFault
from scenarios.faults.disk import TornWrite
from scenarios.faults.network import Mangle
from scenarios.faults.process import LateStart
from scenarios.market.genesis import plain_clients
from scenarios.market.genesis_merge import merged_genesis
from scenarios.plan.attackers import client_parties, client_targets, hostile_parties
from scenarios.schema import Observer, Scenario
from scenarios.support.rng import PPM, Stream
from scenarios.values.client_ids import client_id

FAULT_ON: Final = "fault-on:"
"""The prefix of the names in a search's coverage report, which counts the kinds of node hit."""
NODE_KINDS: Final = ("validator", "client", "observer", "light-observer")
"""The kinds of node that a fault can hit. An ``observer`` is a full one."""
FULL: Final = "follower"
LIGHT: Final = "watcher"
"""Ids of the added observers."""
FULL_CHANCE: Final = 120_000
LIGHT_CHANCE: Final = 200_000
CLIENT_CHANCE: Final = 250_000
"""Probabilities (ppm) that a run has a full observer, a light one, or faults of clients. The last
two are doubled if the validator set changes, which these nodes must follow through proofs."""
LATE_CHANCE: Final = 200_000
"""Probability (ppm) that an observer starts after the traffic, when blocks may have been pruned and
the validator set replaced."""
SHORT_TRUST_CHANCE: Final = 250_000
"""Probability (ppm) that a light observer trusts a checkpoint for only a few time-outs."""
KINDS: Final = ("crash", "crash", "restart", "power-loss", "isolate", "pause")
"""The kinds of fault that are drawn here, weighted by repetition."""
FORGERS: Final = ("false-proofs", "wrong-field")
"""The behaviours that forge proofs, unless the fault model names others."""
FORGED_COPIES: Final = 12
"""The number of altered copies that are sent with a proof. Their order is random, because the
receiver acts on the first to arrive."""
FORGED_ANSWERS_CHANCE: Final = 500_000
"""Probability (ppm) that a run with a light observer and a Byzantine validator gets
``EXTRA_OBSERVERS`` more light observers."""
EXTRA_OBSERVERS: Final = 8
_Types = tuple[type[Message], ...]
_LIGHT_PROOFS: Final[_Types] = (StateProof, Headers, BalanceProof, *[ReceiptProof] * 3)
_CLIENT_PROOFS: Final[_Types] = (StateProof, Reply)
_EVENTS: Final = {
    "client": {SENT: 6, "persisted": 6},
    "observer": {"executed": 8, "persisted": 16, "checkpoint-stable": 2},
    "light-observer": {SENT: 12},
}
"""Kind of node -> {event that may trigger a fault: the latest occurrence that may be chosen}."""


def node_kinds_hit(scenario: Scenario) -> tuple[str, ...]:
    """Name the kinds of node that the scenario's faults select, such as ``fault-on:client``."""
    operators = (client_id(node.id, [node.id]) for node in ledger_nodes(scenario))
    kinds = dict.fromkeys((*client_targets(scenario), *operators), "client")
    kinds |= {
        node.id: "light-observer" if node.light else "observer" for node in scenario.observers
    }
    hit = {kinds.get(name, "validator") for fault in scenario.faults for name in fault.selectors()}
    return tuple(FAULT_ON + kind for kind in NODE_KINDS if kind in hit)


def node_kinds_drawn(base: Scenario, model: FaultModel) -> tuple[str, ...]:
    """The coverage names, such as ``fault-on:client``, of the node kinds that faults may hit."""
    others = NODE_KINDS[1:] if _can_add_observers(base) else ("client",)
    is_drawn = not set(KINDS).isdisjoint(drawn_kinds(model))
    return tuple(FAULT_ON + kind for kind in ("validator", *(others if is_drawn else ())))


def _can_add_observers(base: Scenario) -> bool:
    """Whether observers can be added to ``base`` without one of its own faults hitting them."""
    taken = {*client_parties(base), *(node.id for node in (*base.validators, *base.observers))}
    return (
        not has_fixed_set(base)
        and taken.isdisjoint((FULL, LIGHT))
        and not any(fault.is_outage() and fault.length_us() is None for fault in base.faults)
        and not any(
            name.startswith(("role:", "city:"))
            for fault in base.faults
            for name in fault.selectors()
        )
    )


def draw_other_nodes(draw: Draw, base: Scenario, scenario: Scenario) -> Scenario:
    """Sometimes add observers to the scenario, and faults of observers and clients."""
    stream, kinds = draw.stream, [kind for kind in KINDS if kind in drawn_kinds(draw.model)]
    # ``draw.changes`` are the drawn changes of the validator set.
    odds = 2 if draw.changes else 1
    added: list[Observer] = []
    city = stream.pick(scenario.validators).city
    if _can_add_observers(base) and stream.chance(FULL_CHANCE):
        added.append(Observer(id=FULL, city=city))
    if _can_add_observers(base) and stream.chance(odds * LIGHT_CHANCE):
        light = Observer(id=LIGHT, city=city, light=True, watch=draw_watch_list(stream, base))
        if stream.chance(SHORT_TRUST_CHANCE):
            light = replace(light, max_age=draw.cast.timeout_us * stream.between(1, 4))
        added.append(light)
    scenario = replace(scenario, observers=(*scenario.observers, *added))
    # Each observer may start late, and has up to two outages.
    faults: list[Fault] = []
    for kind, nodes in ("observer", full_observers), ("light-observer", light_observers):
        if kinds:
            for node in nodes(scenario):
                if "late-start" in drawn_kinds(draw.model) and stream.chance(LATE_CHANCE):
                    faults.append(LateStart(node=node.id, at=draw.cast.busy_us + draw.length_us()))
                for _ in range(stream.below(3)):
                    faults += _draw_outage(draw, stream.pick(kinds), kind, (node.id,))
    clients = honest_clients(base)
    if kinds and clients and stream.chance(odds * CLIENT_CHANCE):
        for _ in range(stream.between(1, 3)):
            some = stream.sample(clients, stream.between(1, len(clients)))
            faults += _draw_outage(draw, stream.pick(kinds), "client", tuple(sorted(some)))
    # Forge nothing on a slow network: a misled observer could lag behind there for a long time.
    lights = () if is_slow(scenario) else tuple(node.id for node in light_observers(scenario))
    faults += _draw_forgeries(draw, scenario.faults[len(base.faults) :], lights)
    return replace(scenario, faults=(*scenario.faults, *faults))


def with_forged_answers(draw: Draw, scenario: Scenario) -> Scenario:
    """Sometimes add more light observers, to which the Byzantine validators send forged proofs.

    An observer never again asks a validator that it has caught forging, so one observer tests only
    one forgery. Each added observer therefore gets different ones.
    """
    stream, known = draw.stream, possible(behaviours_of(draw.model), draw.cast.protocol)
    forgers = [fault.selectors()[0] for fault in scenario.faults if fault.kind == BYZANTINE]
    first = next((node for node in light_observers(scenario) if node.id == LIGHT), None)
    if first is None or not forgers or "wrong-field" not in known or is_slow(scenario):
        return scenario
    if is_long_run(scenario):  # each observer would add to the cost of every idle hour
        return scenario
    if "mangle" not in drawn_kinds(draw.model) or not stream.chance(FORGED_ANSWERS_CHANCE):
        return scenario
    added, faults = list[Observer](), list[Fault]()
    for number in range(2, 2 + EXTRA_OBSERVERS):
        added.append(replace(first, id=f"{LIGHT}-{number}"))
        # Alter deeply nested fields, because only those reach the code that verifies a proof.
        changes = [name for name in changes_of(stream.pick(_LIGHT_PROOFS)) if name.count(".") > 1]
        some = tuple(stream.sample(changes, FORGED_COPIES))
        if some:
            for node in dict.fromkeys(forgers):
                to = (added[-1].id,)
                faults.append(
                    ByzantineFault(node=node, behaviour="wrong-field", changes=some, receivers=to)
                )
    faults.append(_drop_honest_proofs(draw, forgers, tuple(node.id for node in added)))
    observers = (*scenario.observers, *added)
    return replace(scenario, observers=observers, faults=(*scenario.faults, *faults))


def _drop_honest_proofs(draw: Draw, forgers: Collection[str], lights: tuple[str, ...]) -> Fault:
    """A fault that drops the honest validators' checkpoint proofs to light observers for a while.
    An observer keeps asking whichever validator proved its checkpoint, which is then a forger."""
    cast = draw.cast
    honest = tuple(id_ for id_ in cast.ids if id_ not in forgers)
    # Limit the time: business may last for days, and a run is slow while an observer lags.
    for_us = min(cast.busy_us, MAX_LOAD_TIMEOUTS * cast.timeout_us)
    return Mangle(type=StateProof.TYPE, from_=honest, to=lights, drop=True, at=1, for_=for_us)


def draw_watch_list(stream: Stream, scenario: Scenario) -> tuple[str, ...]:
    """Pick up to three random accounts or parties for a light observer to watch."""
    accounts = merged_genesis(scenario).accounts
    names = sorted(
        {
            name
            for account in accounts
            if account.balance
            for name in (account.id, account.owner)
            if name
        }
    )
    names += plain_clients(scenario)
    return tuple(sorted(stream.sample(names, min(len(names), stream.between(1, 3)))))


def honest_clients(scenario: Scenario) -> list[str]:
    """The honest clients that have something to send: those with an account, or with a workload of
    plain requests."""
    owners = {
        *(account.owner for account in merged_genesis(scenario).accounts),
        *plain_clients(scenario),
    }
    owners -= hostile_parties(scenario)
    return [node for node, party in client_targets(scenario).items() if party in owners]


def _draw_outage(draw: Draw, kind: str, node_kind: str, nodes: tuple[str, ...]) -> list[Fault]:
    """Draw a temporary fault of ``nodes``, at a random time or at an event such as a write. A crash
    may also tear a write, or wipe the disk of a client."""
    stream = draw.stream
    fields: dict[str, Any] = {"nodes": nodes}
    fields["downtime" if kind == "restart" else "for_"] = draw.length_us()
    if stream.chance(PPM // 2):
        event, max_count = stream.pick(tuple(_EVENTS[node_kind].items()))
        fields["when"] = When(
            event=event, node=stream.pick(nodes), count=stream.between(1, max_count)
        )
    else:
        fields["at"] = stream.pick((draw.moment_us(), 1 + stream.below(draw.cast.busy_us)))
    if node_kind == "light-observer":  # it has no disk
        return [] if kind == "power-loss" else [FAULTS[kind](**fields)]
    if kind == "power-loss":
        fields["boundary"] = stream.pick(("written", "synced"))
    if kind == "crash" and node_kind == "client" and stream.chance(PPM // 4):
        fields["mode"] = "amnesia"
    faults = [FAULTS[kind](**fields)]
    if faults[0].REBOOTS and "torn-write" in drawn_kinds(draw.model) and stream.chance(PPM // 4):
        faults.append(TornWrite(nodes=nodes, at=1, for_=draw.cast.busy_us))
    return faults


def _draw_forgeries(draw: Draw, drawn: Iterable[Fault], lights: tuple[str, ...]) -> list[Fault]:
    """Generate faults with which Byzantine validators forge proofs for observers and clients."""
    stream, faults, has_light = draw.stream, list[Fault](), bool(lights)
    known = possible(draw.model.behaviours or FORGERS, draw.cast.protocol)
    if set(known).isdisjoint(FORGERS):
        return []
    types = _LIGHT_PROOFS if has_light else _CLIENT_PROOFS
    byzantine = dict.fromkeys(fault.selectors()[0] for fault in drawn if fault.kind == BYZANTINE)
    # With light observers, half of the runs may make further validators Byzantine.
    may_add = draw.model.byzantine and BYZANTINE in drawn_kinds(draw.model)
    may_add = may_add and stream.chance(PPM // 2)
    if has_light and may_add and not byzantine and (forger := draw.forger(draw.cast.ids)):
        byzantine[forger] = None
    # A second forger tests that an observer remembers both.
    if has_light and may_add and draw.budget > 0:
        byzantine[draw.make_byzantine()["node"]] = None
    if has_light and byzantine and "mangle" in drawn_kinds(draw.model) and stream.chance(PPM // 2):
        faults.append(_drop_honest_proofs(draw, byzantine, lights))
    if not (has_light or draw.changes):
        return faults
    for node in byzantine:
        # A validator that is caught is not asked again, so each forges one type of message.
        kind = stream.pick(types)
        if "false-proofs" in known and has_light and stream.chance(PPM * 2 // 3):
            options: dict[str, Any] = stream.pick(({"types": (kind.TYPE,)}, {"changes": (SHAPE,)}))
            faults.append(
                ByzantineFault(node=node, behaviour="false-proofs", chance=PPM, **options)
            )
        elif "wrong-field" in known:
            depth = stream.pick((1, 1, 2, 9))  # mostly shallow, or nested fields would dominate
            changes = [name for name in changes_of(kind) if name.count(".") <= depth]
            some = tuple(stream.sample(changes, FORGED_COPIES))
            faults.append(ByzantineFault(node=node, behaviour="wrong-field", changes=some))
    return faults

"""The faults that a user injects from the dashboard's menus, and how they are started and ended.

A *behaviour* is one way in which a Byzantine validator attacks, such as equivocating.

Choosing an active fault again ends it. To offer another fault, add it to ``LIVE_FAULTS``.
"""

import sys
from collections.abc import Callable
from string import ascii_letters, ascii_uppercase, digits
from typing import Final

import msgspec

from chainsim.dashboard.model.live_run import LiveRun
from chainsim.report.wording.names import city_name
from chainsim.results.figures.highlights.fault_lines import revived_crashes
from chainsim.support.exit_codes import Refused
from chainsim.support.text.names import node_display_name
from consensus.declaration import Declaration
from consensus.declaring.external import Packet
from consensus.types import NodeId, max_faulty
from nodes.byzantine import BEHAVIOURS, Behaviour
from scenarios.derived_facts import protocol_declaration
from scenarios.faults import FAULTS, Fault
from scenarios.faults.byzantine import ByzantineFault
from scenarios.faults.network import Partition
from scenarios.loading.cross_field_rules.fault_budget import committees, hostile_count
from scenarios.loading.cross_field_rules.rules import selectable_cities
from scenarios.plan.selectors import corruptible_nodes
from scenarios.schema import Scenario
from scenarios.support.rng import PPM

FaultFactory = Callable[[str, int], Fault]
"""Builds a fault from (validator id, start time in microseconds)."""


class LiveFault(msgspec.Struct, frozen=True):
    """An entry of a fault menu: key, label and fault factory."""

    key: str
    label: str
    make: FaultFactory
    city: str = ""
    """The city that the fault hits instead of the selected node."""


def _of(kind: str, **fields: object) -> FaultFactory:
    """Returns a factory for faults of this kind, with these further fields."""
    return lambda node, at_us: FAULTS[kind](**{"node": node, "at": at_us, **fields})  # type: ignore[arg-type]


CRASH: Final = LiveFault("c", "crash: the process dies, its disk survives", _of("crash"))
ISOLATE: Final = LiveFault("i", "isolate: all of its links are cut", _of("isolate"))

LIVE_FAULTS: Final[tuple[LiveFault, ...]] = (
    CRASH,
    ISOLATE,
    LiveFault("r", "restart: the process ends and boots again", _of("restart")),
    LiveFault("p", "pause: the process is frozen", _of("pause")),
    # Factors are in parts per million (PPM).
    LiveFault("s", "slow: its CPU takes 100 times as long", _of("slow", factor=100 * PPM)),
    LiveFault(
        "d", "slow disk: an fsync takes 100 times as long", _of("slow-fsync", factor=100 * PPM)
    ),
    LiveFault("f", "full disk: the process dies at its next write", _of("full")),
    LiveFault(
        "l", "lost fsync: fsyncs return, but nothing is durable (Byzantine)", _of("lost-fsync")
    ),
    LiveFault("t", "torn writes: a crash leaves half of a record", _of("torn-write")),
    LiveFault(
        "a", "amnesia: crash, and the disk is lost (Byzantine)", _of("crash", mode="amnesia")
    ),
)


def market_faults(scenario: Scenario) -> tuple[LiveFault, ...]:
    """The menu of the market view: faults of the selected party, and of each whole city."""
    cities = selectable_cities(scenario)
    choices = [(kind, city) for kind in ("crash", "isolate") for city in cities]
    # The cities' entries get the keys 1 to 9, then A to Z.
    of_cities = (
        LiveFault(key, f"{kind} {city_name(city)}: all its validators and parties", _of(kind), city)
        for key, (kind, city) in zip(digits[1:] + ascii_uppercase, choices, strict=False)
    )
    return CRASH, ISOLATE, *of_cities


def _behaviour_entry(letter: str, kind: type[Behaviour]) -> LiveFault:
    """The menu entry for a Byzantine behaviour, labelled with its module's docstring."""
    first = (sys.modules[kind.__module__].__doc__ or "").partition("\n")[0]
    label = f"{kind.NAME}: {first.rstrip('.')}"
    return LiveFault(letter, label, _of("byzantine", behaviour=kind.NAME))


SOLO_BEHAVIOURS: Final = tuple(
    kind for kind in BEHAVIOURS.values() if not kind.NEEDS_PARTNER and Packet not in kind.NEEDS
)
"""The behaviours that the menu can start. Those that need a second attacker, or that forge the
packets of a protocol in another process, can only be set up in a scenario file."""

LIVE_BEHAVIOURS: Final[tuple[LiveFault, ...]] = tuple(
    _behaviour_entry(ascii_letters[place], kind) for place, kind in enumerate(SOLO_BEHAVIOURS)
)
"""The menu of behaviours, with the keys a to z and then A to Z."""


def behaviours_for(protocol: Declaration) -> tuple[LiveFault, ...]:
    """The entries of ``LIVE_BEHAVIOURS`` for a protocol; none if it tolerates only crashes."""
    if protocol.fault_model == "crash":
        return ()
    entries = zip(SOLO_BEHAVIOURS, LIVE_BEHAVIOURS, strict=True)
    return tuple(
        msgspec.structs.replace(entry, label=protocol.say(entry.label))
        for kind, entry in entries
        # chainsim can't parse the messages of an *opaque* protocol, so no behaviour can read them.
        if not (protocol.opaque and kind.READS_MESSAGES)
    )


CUTTING: Final = tuple(fault for fault in FAULTS.values() if fault.CUTS_LINKS)
"""The kinds of fault that cut links. The menu entry "isolate" can end them."""


class FaultSwitch:
    """Starts and ends the faults that the user injects, effective at the next microsecond."""

    def __init__(self, run: LiveRun) -> None:
        self._run: Final = run

    def switch(self, choice: LiveFault, node: NodeId) -> str:
        """Starts a fault on ``node``, or ends it if it is active; returns a status message."""
        run = self._run
        at_us = run.now_us + 1
        if at_us > run.scenario.duration:
            raise Refused("the run is over")
        fault = choice.make(f"city:{choice.city}" if choice.city else node, at_us)
        name = city_name(choice.city) or node_display_name(node)
        if isinstance(fault, ByzantineFault) and node not in corruptible_nodes(run.scenario):
            raise Refused(f"{node} can't be made Byzantine: it began as an observer")
        index, when = self._active_index(fault), run.model.info.clock.at(at_us, exact=True)
        if index is not None:
            run.end_live(index)
            return f"{kind_of(fault)} of {name} ends at {when}"
        # If the scenario itself took the node down or cut it off, these two entries undo that.
        if choice is CRASH and not run.simulation.world.network.hosts[node].up:
            self._start(node, at_us)
            return f"{name} boots at {when}"
        if choice is ISOLATE and self._reconnect(node):
            return f"the scenario's cut of {name} ends at {when}"
        run.inject(fault)
        return f"{kind_of(fault)} of {name} from {when} on{self.warning(fault)}"

    def _active_index(self, fault: Fault) -> int | None:
        """Find a fault that was injected from the dashboard, has no end yet, and differs from
        ``fault`` only in start time. Return its index in the scenario's faults, or None."""
        run = self._run
        # Newest first. The list begins with the faults of the scenario file, `run.given`.
        for index in range(len(run.scenario.faults) - 1, len(run.given) - 1, -1):
            known = run.scenario.faults[index]
            endless = known.until is None and known.length_us() is None
            if endless and msgspec.structs.replace(known, at=fault.at) == fault:
                # A crash whose node has been restarted since is over, although it has no end time.
                return None if index in revived_crashes(run.model.history) else index
        return None

    def _start(self, node: NodeId, at_us: int) -> None:
        """Restarts a validator that a scenario fault or a full disk took down."""
        if node in self._run.model.history.halts:
            raise Refused(f"{node} lost its disk: it can't vote again with its key (PBFT rule 25)")
        self._run.inject(FAULTS["restart"](node=node, at=at_us))  # type: ignore[call-arg]

    def _reconnect(self, node: NodeId) -> bool:
        """Ends the active faults on the node's links; False if there are none."""
        run = self._run
        if not run.simulation.world.network.hosts[node].rules:
            return False
        faults_on_node = {row.index for row in run.model.history.faults if node in row.nodes}
        # Collect the active cuts that don't repeat: the node's own, and every partition.
        cuts = []
        for row in run.model.history.faults:
            fault = run.scenario.faults[row.index]
            is_cut = row.until_us is None and isinstance(fault, CUTTING) and fault.every is None
            if is_cut and (row.index in faults_on_node or isinstance(fault, Partition)):
                cuts.append(row.index)
        if cuts:
            run.end_live(*cuts)
        return bool(cuts)

    def warning(self, fault: Fault) -> str:
        """The warning for a fault that exceeds what the protocol tolerates."""
        if not fault.makes_hostile():
            return ""
        scenario = self._run.scenario
        if protocol_declaration(scenario).fault_model == "crash":
            words = ": outside the fault model, which has only crashes; safety may break"
            return words if fault.exceeds_crash_model() else ""
        # Check each validator set of the run. The message calls a run with too many Byzantine
        # validators a *control run*, because it is expected to be able to violate safety.
        for members, _ in committees(scenario):
            count = hostile_count(scenario, members)[0]
            tolerated = max_faulty(len(members), protocol_declaration(scenario).fault_bound)
            if count > tolerated:
                words = f"{count} are Byzantine, the protocol tolerates {tolerated}"
                return f": {words}; a control run now, safety may break"
        return ""


def kind_of(fault: Fault) -> str:
    """A fault's display name."""
    if isinstance(fault, ByzantineFault):
        return f"byzantine {fault.behaviour}"
    return fault.kind

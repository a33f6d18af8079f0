"""Generates the random faults of a test scenario, for the sibling module ``generator``.

``Stream`` is a seeded source of random numbers. Probabilities, factors and clock rates are in parts
per million (``PPM``), so ``stream.chance(300_000)`` is true in 30 % of the cases. A kind of fault
that is listed several times is drawn more often.
"""

from typing import Any, Final

from chainsim.explore.generate.declared import excluded_kinds
from chainsim.explore.generate.faults.draw import OPAQUE_TRIGGERS
from chainsim.explore.generate.faults.single_faults import link_changes
from chainsim.explore.generate.model import possible
from consensus.declaring.lookup import declaration_of
from consensus.protocol import CLOCK_DRIFT_US
from consensus.types import max_byzantine, quorum_size
from scenarios.faults import FAULTS, Fault, When
from scenarios.schema import Scenario
from scenarios.support.rng import PPM, Stream
from scenarios.values.units import HOUR_US, MILLISECOND_US, MINUTE_US, SECOND_US
from scenarios.workload.transfers import Transfers

_NODE_KINDS: Final = (
    "crash", "crash", "crash", "pause", "pause", "isolate", "isolate", "restart", "late-start",
    "slow", "slow-fsync", "full", "power-loss", "torn-write",
)  # fmt: skip
_LINK_KINDS: Final = (*["partition", "link"] * 3, "mangle", "mangle", "clog", "flapping")
_BEHAVIOURS: Final = (
    "silent", "withhold", "equivocate", "twins", "wrong-digest", "conflicting-votes", "censor",
    "stale-replay", "delay-proposals", "reorder-transactions", "bogus-view-change", "usurp-view",
    "bogus-new-view", "bogus-checkpoint", "bogus-state", "false-reply", "bad-block-time",
    "random-mutation", "wrong-field",
)  # fmt: skip


def spread(stream: Stream, low: int, high: int) -> int:
    """A random integer from ``low`` to ``high``, distributed about log-uniformly."""
    # Pick one of the ranges low..2*low, 2*low..4*low and so on, then a number within it.
    floor = low << stream.below(max(1, ((high - 1) // low).bit_length()))
    return stream.between(floor, min(high, 2 * floor))


def end_us(fault: Fault) -> int:
    """The time at which a timed fault ends, or at which a permanent one begins."""
    return (fault.at or 0) + (fault.length_us() or 0)


class FaultDraws:
    """Generates one random fault schedule for a cluster and its bursts of traffic."""

    def __init__(
        self, stream: Stream, cluster: Scenario, protocol: str, bursts: tuple[Transfers, ...]
    ) -> None:
        self._stream = stream
        self._ids = [validator.id for validator in cluster.validators]
        self._clients = [account.owner for account in cluster.genesis.accounts]
        self._protocol = declaration_of(protocol)
        self._bursts = bursts

    def schedule(self, long_us: int) -> tuple[Fault, ...]:
        """Generate all faults. Temporary ones last up to half of ``long_us``, but one call in ten
        adds one that is longer than ``long_us``."""
        stream, n = self._stream, len(self._ids)
        model = self._protocol.fault_bound
        # ``spare`` is the number of validators that a quorum can do without.
        f, spare = max_byzantine(n, model), n - quorum_size(n, model)
        order = stream.sample(self._ids, n)
        byzantine = order[: stream.between(1, f)] if f and stream.chance(300_000) else []
        honest = order[len(byzantine) :]
        # The dead validators crash for good: either too many for a quorum, or few enough that
        # the honest rest still forms one.
        dead = []
        if stream.chance(70_000):
            dead = honest[: stream.between(spare + 1, len(honest))]
        elif spare > len(byzantine) and stream.chance(250_000):
            dead = honest[: stream.between(1, spare - len(byzantine))]

        faults = [fault for id_ in byzantine for fault in self._draw_byzantine_faults(id_)]
        after_traffic = dead and self._bursts and stream.chance(250_000)
        from_us = self._bursts[-1].stop + 10 * SECOND_US if after_traffic else 0
        faults += [_fault("crash", node=id_, at=max(from_us, self._moment_us())) for id_ in dead]
        # Up to four temporary faults, and sometimes a very long one.
        lengths = [spread(stream, MILLISECOND_US, long_us // 2) for _ in range(stream.below(5))]
        if stream.chance(100_000):
            lengths.append(spread(stream, long_us + SECOND_US, 160 * MINUTE_US))
        kinds = [*_NODE_KINDS, *(_LINK_KINDS if n > 1 else ())]
        kinds = [kind for kind in kinds if kind not in excluded_kinds(self._protocol)]
        if not self._protocol.has_disk:
            kinds = [kind for kind in kinds if kind != "crash"]  # it would end in a restart
        elif dead:
            kinds.remove("restart")  # it would end a permanent crash
        for length_us in lengths:
            faults += self._draw_temporary_faults(stream.pick(kinds), length_us)
        if stream.chance(100_000):
            faults.append(self._draw_clock_error(stream.pick(honest), CLOCK_DRIFT_US))
        return tuple(faults)

    def _moment_us(self) -> int:
        """Choose a random start time before, during or after a burst of traffic."""
        stream = self._stream
        offset_us = spread(stream, MILLISECOND_US, 30 * SECOND_US)
        if not self._bursts:
            return offset_us
        burst = stream.pick(self._bursts)
        during = stream.between(burst.start, burst.stop)
        return stream.pick((during, max(1, burst.start - offset_us), burst.stop + offset_us))

    def _window(self) -> dict[str, int]:
        """Choose a random start and length, as fields of a fault."""
        return {
            "at": self._moment_us(),
            "for_": spread(self._stream, MILLISECOND_US, 2 * MINUTE_US),
        }

    def _some(self, limit: int) -> tuple[str, ...]:
        """Choose from one to ``limit`` validators."""
        return tuple(sorted(self._stream.sample(self._ids, spread(self._stream, 1, limit))))

    def _draw_clock_error(self, node: str, max_us: int) -> Fault:
        by = self._stream.pick((1, -1)) * spread(self._stream, MILLISECOND_US, max_us)
        return _fault(self._stream.pick(("skew", "jump")), node=node, by=by, **self._window())

    def _draw_byzantine_faults(self, node: str) -> list[Fault]:
        """Generate faults that make ``node`` Byzantine: misbehaviour, data loss or clock errors."""
        stream, window = self._stream, self._window()
        if not stream.chance(250_000):
            behaviours = possible(_BEHAVIOURS, self._protocol)
            timing = window if stream.chance(300_000) else {}
            return [_fault("byzantine", node=node, behaviour=stream.pick(behaviours), **timing)]
        # A validator that forgets its votes or has a wrong clock also counts as Byzantine.
        match stream.pick(("amnesia", "lost-fsync", "bit-rot", "drift", "clock")):
            case "amnesia":
                return [_fault("crash", node=node, mode="amnesia", **window)]
            case "drift":
                rate = stream.pick((PPM // 4, 990_000, 1_010_000, 4 * PPM))
                return [_fault("drift", node=node, rate=rate, **window)]
            case "clock":
                return [self._draw_clock_error(node, HOUR_US)]
            case kind:
                return _with_crash(_fault(kind, node=node, **window))

    def _draw_temporary_faults(self, kind: str, length_us: int) -> list[Fault]:
        """Generate a temporary, non-Byzantine fault of any number of validators, or of a client."""
        stream, n = self._stream, len(self._ids)
        fields: dict[str, Any]
        fields = self._link(kind, length_us) if kind in _LINK_KINDS else {"nodes": self._some(n)}
        if kind == "late-start":
            return [_fault(kind, at=length_us, **fields)]
        if kind in ("crash", "pause", "isolate") and stream.chance(300_000):
            fields = {"node": stream.pick(("primary", "primary", stream.pick(self._clients)))}
        if kind in ("slow", "slow-fsync"):
            fields["factor"] = PPM * spread(stream, 2, 500)
        fields["downtime" if kind == "restart" else "for_"] = length_us
        if kind == "torn-write":
            return _with_crash(_fault(kind, at=self._moment_us(), **fields))
        # Some faults begin at a protocol event (a trigger) instead of a fixed time.
        # A long triggered fault could outlast the run, and would then count as permanent.
        if length_us < 30 * SECOND_US and stream.chance(150_000):
            steps = ("prepared", "committed", "executed", "view-change-started")
            # An opaque protocol is one whose messages chainsim can't read.
            event = stream.pick(tuple(OPAQUE_TRIGGERS) if self._protocol.opaque else steps)
            return [_fault(kind, when=When(event=event, count=spread(stream, 1, 4 * n)), **fields)]
        return [_fault(kind, at=self._moment_us(), **fields)]

    def _link(self, kind: str, length_us: int) -> dict[str, Any]:
        """Choose random fields for a network fault, except its timing."""
        stream = self._stream
        some = self._some(len(self._ids) - 1)
        if kind == "partition":
            rest = tuple(id_ for id_ in self._ids if id_ not in some)
            return {"groups": (some, rest), "asymmetric": stream.chance(200_000)}
        fields: dict[str, Any] = {stream.pick(("from_", "to")): some}
        share = stream.pick((PPM, 600_000, 200_000, 20_000))
        delay_us = spread(stream, MILLISECOND_US, 30 * SECOND_US)
        effects: dict[str, Any]
        if kind == "link":
            effects = {name: share for name in link_changes(self._protocol) if name != "latency"}
            effects |= {"latency": delay_us, "bandwidth": 1000 * spread(stream, 16, 1000)}
            fields.update(stream.sample(list(effects.items()), stream.between(1, 2)))
        elif kind == "mangle":
            # The messages that agree on a block, and those that change the view.
            types = (*self._protocol.agreement, *self._protocol.moves, "checkpoint", "status")
            fields |= {"type": stream.pick(types), "probability": share}
            effects = {"drop": True, "delay": delay_us, "replay": delay_us}
            fields.update([stream.pick(list(effects.items()))])
        elif kind == "flapping":
            fields |= {phase: length_us // spread(stream, 2, 200) for phase in ("down", "up")}
        return fields


def _fault(kind: str, **fields: Any) -> Fault:
    return FAULTS[kind](**fields)


def _with_crash(fault: Fault) -> list[Fault]:
    """Add a crash halfway through a disk fault, whose damage shows only at the next boot."""
    half_us = (fault.for_ or 0) // 2
    crash = _fault("crash", nodes=fault.selectors(), at=end_us(fault) - half_us, for_=half_us)
    return [fault, crash]

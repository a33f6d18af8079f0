"""The bug search's strategy ``aimed``: short runs whose faults react to validators' messages.

It works with any protocol; a *view* may also be a round or a term. Whenever a validator sends
something new, ``Aimer`` may

- lose, delay or repeat that kind of message in that view, for some receivers (a ``mangle`` fault);
- crash the sender for an instant (a *blink*), above all if it has unsynced writes;
- take the sender away for a few time-outs (an *absence*), above all if it leads;
- restart the sender just before an older, delayed message reaches it.

It may also isolate the first validator that decides a sequence number.

Each of these is an ordinary fault, so the scenario with all of them can be replayed and shrunk.
Every run picks its own probabilities (swarm testing), and so omits some kinds of fault.
"""

from collections import Counter
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from chainsim.explore.generate.declared import admitted
from chainsim.explore.generate.delays import with_relative_fsync, with_relative_latency
from chainsim.explore.generate.environment import with_faults
from chainsim.explore.generate.faults.single_faults import drawn_kinds
from chainsim.explore.generate.model import BYZANTINE, FaultModel, cast_of
from chainsim.explore.generate.plain import (
    RECOVERY_TIMEOUTS,
    lasting_faults,
    plain_cluster,
    until_last_request,
)
from consensus.declaration import Declaration
from scenarios.derived_facts import conduct, protocol_declaration
from scenarios.faults import Fault, When
from scenarios.faults.base import SENT
from scenarios.faults.network import Clog, Isolate, Link, Mangle, Partition
from scenarios.faults.process import Crash
from scenarios.schema import Scenario
from scenarios.support.rng import PPM, Stream
from scenarios.workload.requests import Requests

KINDS: Final = ("mangle", "crash", "isolate", "clog", "partition")
"""The kinds of fault that can be aimed. A ``clog`` holds a link's messages back until it ends."""
DECIDED: Final = "committed"
RATES: Final = (1, 2, 2, 4)
"""The possible numbers of requests in two time-outs; each run picks one."""
LENGTHS: Final = (6, 10, 14)
"""The possible lengths, in time-outs, of the period in which faults begin."""
QUIET: Final = 2
"""The number of time-outs for which requests go on after the last fault may begin."""
SLOW_CHANCE: Final = 40_000
"""The probability (ppm) that a run has a network that is too slow for the protocol's time-outs. It
is small, because proving that such a run makes no progress can take hundreds of views."""
MAX_FAULTS: Final = 60
MAX_VIEW: Final = 10**9
"""The highest view that a fault can name."""
BLINK_US: Final = 1_000
"""The downtime of a blink, whose only purpose is to erase a validator's memory."""
RARER: Final = 4
"""The factor by which less interesting targets, such as a view's repeated messages, are hit less
often."""


def short_run(
    base: Scenario,
    model: FaultModel,
    seed: int,
    strategy: str = "aimed",
    lengths: tuple[int, ...] = LENGTHS,
) -> Scenario:
    """Build a seed's short scenario, to which ``Aimer`` later adds faults. Raises ``CantDraw``."""
    stream, model = Stream(seed, f"explore/{strategy}"), admitted(model, protocol_declaration(base))
    scenario = plain_cluster(base, model, seed, stream, RATES)
    scenario = with_relative_fsync(with_relative_latency(scenario), model)
    [requests], cast = scenario.workload, cast_of(scenario)
    stop_us = (stream.pick(lengths) + QUIET) * cast.timeout_us
    duration_us = stop_us + RECOVERY_TIMEOUTS * cast.timeout_us
    scenario = replace(scenario, duration=duration_us, workload=(replace(requests, stop=stop_us),))
    slowness: list[Fault] = []
    if stream.chance(SLOW_CHANCE) and "link" in drawn_kinds(model):
        latency_us = cast.timeout_us * stream.between(2, 4) // 4
        # A network that stays slow is tried only at the smallest size, since the messages that it
        # takes to prove a livelock grow with the cube of the number of validators.
        is_small = all(len(cast.ids) <= size for size in model.sizes)
        until_us = None if is_small and _must_back_off(cast.protocol) else stop_us
        slowness = [Link(from_=cast.ids, to=cast.ids, latency=latency_us, at=1, until=until_us)]
    model = replace(model, byzantine=model.byzantine // 2)
    # Byzantine faults end before the last requests, which must succeed without an attacker's help.
    quiet_us = stop_us - QUIET * cast.timeout_us
    lasting = [
        until_last_request(fault, quiet_us) for fault in lasting_faults(scenario, model, stream)
    ]
    return with_faults(scenario, [*slowness, *lasting])


def _must_back_off(protocol: Declaration) -> bool:
    """Whether the protocol must lengthen its time-outs to cope with a permanently slow network.
    This is asked of Byzantine protocols with unreadable messages and no declared time bound."""
    return protocol.opaque and protocol.fault_model == "byzantine" and not protocol.progress_us


def aimed_kinds(base: Scenario, model: FaultModel) -> tuple[str, ...]:
    """The fault kinds that the strategy ``aimed`` can generate for this scenario."""
    excluded = {"mangle"} if protocol_declaration(base).links == "ordered" else set()
    # An aimed crash ends in a restart, after which the validator must know its votes.
    if not (conduct(base).remembers_votes and protocol_declaration(base).has_disk):
        excluded.add("crash")
    return tuple(kind for kind in drawn_kinds(model) if kind in {*KINDS, BYZANTINE} - excluded)


class Sending(NamedTuple):
    """A message that a validator is sending at this moment."""

    now_us: int
    node: str
    type: str
    """The name by which faults match the message, such as ``commit`` or ``packet:vote``."""
    view: int
    sequence: int
    is_unsynced: bool
    """Whether the sender has written something that a crash would lose."""
    is_leader: bool


class Aimer:
    """Chooses a run's faults while it executes, in reaction to the validators' messages."""

    def __init__(self, scenario: Scenario, model: FaultModel) -> None:
        self._stream: Final = Stream(scenario.seed, "explore/aim")
        self._cast: Final = cast_of(scenario)
        self._kinds: Final = aimed_kinds(scenario, model)
        [requests] = scenario.workload
        assert isinstance(requests, Requests)
        self.stop_us: Final = requests.stop - QUIET * self._cast.timeout_us
        """No fault is aimed at a later message."""
        self._faults_left = MAX_FAULTS
        self._sends: Final[Counter[tuple[str, str, int]]] = Counter()
        """The sends so far, by sender, type and view."""
        self._last_us: Final[dict[tuple[str, int], int]] = {}
        """The time of the last send, by type and view."""
        self._seen: Final[set[tuple[object, ...]]] = set()
        """The messages so far, both with and without their senders."""
        self._absent_until_us: Final[list[int]] = []
        """The end of each absence so far."""
        self._mangled_until_us = self._decided = 0
        self._held: Final[dict[str, list[tuple[int, int]]]] = {id_: [] for id_ in self._cast.ids}
        """For each validator, the view and the earliest arrival of the messages delayed for it."""
        # The odds of this run, in percent. Those of a kind of fault that isn't allowed are zero.
        pick = self._stream.pick
        self._mangle: Final = pick((0, 15, 35, 60)) * ("mangle" in self._kinds)
        self._repeat: Final = pick((0, 0, 30))  # A mangled message is repeated.
        self._delay: Final = pick((30, 70))  # Otherwise it is delayed, and not lost.
        self._leave: Final = pick((10, 30, 80))  # A sender becomes absent.
        # The first validator that decides is isolated.
        self._hide: Final = pick((0, 30, 90)) * ("isolate" in self._kinds)
        # The last message before an absence or a blink is mangled too.
        self._with_last_words: Final = pick((0, 50, 100)) * ("mangle" in self._kinds)
        crashes = "crash" in self._kinds
        self._blink: Final = crashes * pick((0, 0, 5, 20))
        self._blink_unsynced: Final = crashes * pick((0, 10, 40))
        self._blink_before_held: Final = crashes * pick((0, 30, 100))
        self._blackout: Final = pick((0, 0, 30))  # a blink hits all validators

    def faults_for(self, sending: Sending) -> list[Fault]:
        """Choose the faults to inject in reaction to a message. A ``mangle`` fault hits that
        message itself; a fault with a trigger begins just after the message has left."""
        now_us, node, type_, view = sending[:4]
        self._sends[node, type_, view] += 1
        last_us = self._last_us.get((type_, view))
        self._last_us[type_, view] = now_us
        # A repeated message, such as a heartbeat, counts as new again after each time-out.
        message = type_, view, sending.sequence, now_us // self._cast.timeout_us
        if (
            self._faults_left <= 0
            or (node, *message) in self._seen
            or now_us < 2
            or view > MAX_VIEW
        ):
            return []
        is_new = message not in self._seen
        self._seen.update((message, (node, *message)))
        rarity = 1 if self._sends[node, type_, view] == 1 else RARER
        faults = self._absence(sending, rarity) or self._blinks(sending, rarity)
        # A fault that begins now must not match a message that has already left.
        if last_us is None or last_us < now_us - 1:
            has_last_words = bool(faults) and self._chance(self._with_last_words)
            rarity = 1 if last_us is None else RARER
            if has_last_words or (is_new and self._chance(self._mangle, rarity)):
                faults += self._mangle_faults(sending, 1 if last_us is None else now_us - 1)
        self._faults_left -= len(faults)
        return faults

    def faults_for_decision(self, now_us: int, node: str, sequence: int) -> list[Fault]:
        """Sometimes isolate the first validator that decides ``sequence``. That hides the decision,
        so the others must reach the same one from their votes alone."""
        if sequence <= self._decided or self._faults_left <= 0:
            return []
        self._decided = sequence
        is_disturbed = now_us < max([self._mangled_until_us, *self._absent_until_us])
        if not self._chance(self._hide, 1 if is_disturbed else RARER):
            return []
        self._faults_left -= 1
        when = When(event=DECIDED, node=node, sequence=sequence)
        return [Isolate(node=node, when=when, for_=self._absence_us(now_us))]

    def _mangle_faults(self, sending: Sending, start_us: int) -> list[Fault]:
        """Lose, delay or repeat the messages of this type and view, for some receivers."""
        stream, ids = self._stream, self._cast.ids
        receivers = self._subset(ids, len(ids))
        action: dict[str, Any] = {"drop": True}
        if self._chance(self._repeat):
            action = stream.pick(({"duplicate": 2}, {"replay": self._length_us()}))
        elif self._chance(self._delay):
            action = {"delay": self._length_us()}
        if late_us := action.get("delay") or action.get("replay"):
            self._hold(receivers, sending.view, sending.now_us + late_us)
        until_us = sending.now_us + self._length_us()
        self._mangled_until_us = max(self._mangled_until_us, until_us)
        fields: dict[str, Any] = {"type": sending.type, "view": sending.view, "to": receivers}
        return [Mangle(at=start_us, until=until_us, **fields, **action)]

    def _absence(self, sending: Sending, rarity: int) -> list[Fault]:
        """Sometimes crash or cut off a message's sender for so long that the others must go on."""
        stream, cast, now_us, node = self._stream, self._cast, sending.now_us, sending.node
        rarity *= 1 if sending.is_leader else RARER
        rarity *= RARER if self._shortage_us(now_us) else 1
        kinds = [kind for kind in self._kinds if kind not in ("mangle", BYZANTINE)]
        others = tuple(id_ for id_ in cast.ids if id_ != node)
        if not (kinds and others and self._chance(self._leave, rarity)):
            return []
        length_us = self._absence_us(now_us)
        timing: dict[str, Any] = {"when": self._just_after(sending), "for_": length_us}
        match stream.pick(kinds):
            case "crash":
                return [Crash(node=node, **timing)]
            case "isolate":
                return [Isolate(node=node, **timing)]
            case "partition":
                return [Partition(groups=((node, *self._subset(others, cast.f - 1)),), **timing)]
        receivers = self._subset(others, len(others))
        self._hold(receivers, sending.view, now_us + length_us)
        return [Clog(from_=node, to=receivers, **timing)]

    def _shortage_us(self, now_us: int) -> int:
        """Return the time until fewer than f validators are absent, so that one more may leave."""
        ends_us = sorted(self._absent_until_us, reverse=True)[max(1, self._cast.f) - 1 :]
        return max(0, ends_us[0] - now_us) if ends_us else 0

    def _absence_us(self, now_us: int) -> int:
        """Draw and record an absence's length. It leaves the other validators one to four time-outs
        with a quorum."""
        length_us = self._cast.timeout_us * self._stream.between(2, 8) // 2
        length_us += self._shortage_us(now_us) // BLINK_US * BLINK_US
        self._absent_until_us.append(now_us + length_us)
        return length_us

    def _blinks(self, sending: Sending, rarity: int) -> list[Fault]:
        """Sometimes crash a message's sender briefly: now, or before a delayed message arrives."""
        node, faults = sending.node, list[Fault]()
        is_hit = self._chance(self._blink, rarity)
        if is_hit or (sending.is_unsynced and self._chance(self._blink_unsynced)):
            nodes = self._cast.ids if self._chance(self._blackout) else (node,)
            faults.append(Crash(nodes=nodes, when=self._just_after(sending), for_=BLINK_US))
        # A delayed message of this or an earlier view may find the sender freshly restarted.
        for held_view, arrival_us in [held for held in self._held[node] if held[0] <= sending.view]:
            self._held[node].remove((held_view, arrival_us))
            at_us = arrival_us - 2 * BLINK_US
            if at_us > sending.now_us and self._chance(self._blink_before_held):
                faults.append(Crash(node=node, at=at_us, for_=BLINK_US))
        return faults

    def _hold(self, receivers: tuple[str, ...], view: int, until_us: int) -> None:
        """Note when a delayed message will reach ``receivers``, for ``_blinks`` to aim at."""
        for receiver in receivers:
            self._held[receiver].append((view, until_us))

    def _just_after(self, sending: Sending) -> When:
        """A trigger that fires as soon as this message has been sent."""
        _, node, type_, view = sending[:4]
        count = self._sends[node, type_, view]
        return When(event=SENT, node=node, type=type_, view=view, count=count)

    def _subset(self, ids: tuple[str, ...], max_count: int) -> tuple[str, ...]:
        """A random subset of one to ``max_count`` of ``ids``; empty if ``max_count`` is below 1."""
        count = self._stream.between(1, max_count) if max_count > 0 else 0
        chosen = self._stream.sample(ids, count)
        return tuple(id_ for id_ in ids if id_ in chosen)

    def _length_us(self) -> int:
        """A random duration of 0.25 to 4 time-outs, in whole milliseconds."""
        return self._cast.timeout_us * self._stream.between(1, 16) // 4_000 * 1_000 or BLINK_US

    def _chance(self, percent: int, rarity: int = 1) -> bool:
        return self._stream.chance(percent * PPM // (100 * rarity))

"""Draws programs for the kit, and tests what their ``check()`` promises."""

import warnings
from contextlib import suppress
from typing import Any, ClassVar, NamedTuple

from chainsim.testing import CheckFailed, Cluster, NotReached, WrongUse, cluster
from consensus.effects import Broadcast, Send
from consensus.events import Receive
from consensus.pbft.replica import Replica as Pbft
from consensus.qbft.replica import Replica as Qbft
from scenarios.support.rng import Stream

NODES = ("r0", "r1", "r2", "r3")
TYPES = {
    "pbft": ("pre-prepare", "prepare", "commit", "view-change", "new-view", "status"),
    "qbft": ("proposal", "prepare", "commit", "round-change", "status"),
    "raft": ("append-entries", "request-vote"),
}
CATCHING_UP = ("certified-batch", "state", "status")
DURATIONS = ("1ms", "15ms", "300ms", "2s", "7s")
ENDLESS_BLOCKS = {"consensus.qbft.empty_block_interval": "2s"}
CLIENT_CRASH = "crash node=dealer-a"
LATER = "120s"
"""The time for which a run continues after a passed ``check()``."""

Call = tuple[str, tuple[Any, ...]]
"""The name of a method of ``Cluster``, with its arguments."""


class Program(NamedTuple):
    seed: int
    protocol: str
    settings: dict[str, str]
    flaw: str
    """How r3 treats the messages of ``types``; empty for the shipped protocol."""
    types: tuple[str, ...]
    calls: tuple[Call, ...]


class Flaw:
    """Makes r3 treat messages as ``program`` says. ``ignores`` hides below ``handle``."""

    program: ClassVar[Program]

    def _is_hit(self, flaw, message):
        is_flawed = (self.core.id, flaw) == ("r3", Flaw.program.flaw)
        return is_flawed and message.TYPE in Flaw.program.types

    def handle(self, event):
        if isinstance(event, Receive) and self._is_hit("discards", event.message):
            return []
        return [
            effect
            for effect in super().handle(event)
            if not (
                isinstance(effect, Send | Broadcast) and self._is_hit("withholds", effect.message)
            )
        ]

    def _route(self, message):
        if not self._is_hit("ignores", message):
            super()._route(message)


class FlawedPbft(Flaw, Pbft):
    DECLARATION = Pbft.DECLARATION


class FlawedQbft(Flaw, Qbft):
    DECLARATION = Qbft.DECLARATION


FLAWED = {"pbft": FlawedPbft, "qbft": FlawedQbft}


def drawn(seed: int) -> Program:
    rng = Stream(seed, "program")
    protocol = rng.pick(tuple(TYPES))
    flaw = "" if protocol == "raft" else rng.pick(("", "", "discards", "withholds", "ignores"))
    types = rng.pick(((rng.pick(TYPES[protocol]),), CATCHING_UP))
    calls: list[Call] = [("submit", ("first",))]
    for number in range(rng.between(2, 6)):
        calls.append(_fault(rng, protocol))
        if rng.below(10) < 7:
            calls.append(("submit", (f"request-{number}",)))
        calls.append(rng.pick((("run_for", (rng.pick(DURATIONS),)), ("settle", ("5s",)))))
    endings = ((), (("heal", ()),), (("heal", ()), ("settle", ())), (("heal", ()), ("settle", ())))
    settings = rng.pick(({}, {}, {"network.latency": "40ms"}, {"network.transport": "tcp"}))
    if protocol == "qbft" and rng.below(10) < 3:
        settings = ENDLESS_BLOCKS
    return Program(seed, protocol, settings, flaw, types, (*calls, *rng.pick(endings)))


def _fault(rng: Stream, protocol: str) -> Call:
    node = rng.pick((*NODES, "r3", "r3"))
    type_ = rng.pick(TYPES[protocol])
    lines = [
        f"crash node={node}",
        f"crash node={node} for=1s",
        f"isolate node={node}",
        f"pause node={node}",
        f"mangle type={type_} to={node} drop=true",
        f"mangle type={type_} to={node} delay=300ms",
    ]
    rare = [f"crash node={node} for=100ms every=3s", CLIENT_CRASH]
    calls: list[Call] = [("fault", (line,)) for line in (*lines, rng.pick(rare))]
    calls += [("heal", ()), ("heal", ()), ("restart", (node,))]
    if protocol != "raft":  # Raft leaves no view on request.
        calls.append(("change_view", ()))
    return rng.pick(calls)


def played(program: Program) -> tuple[Cluster, bool]:
    """Play a program. Also returns whether it ends with ``settle()`` in a healed network."""
    Flaw.program = program  # a replay finds the class by its name, so no closure can hold this
    protocol = FLAWED[program.protocol] if program.flaw else program.protocol
    kit = cluster(protocol=protocol, seed=program.seed, settings=program.settings)
    is_settled = False
    for name, arguments in program.calls:
        is_settled = False
        fields = {"optional": True} if name in ("fault", "restart", "change_view") else {}
        with suppress(NotReached):
            getattr(kit, name)(*arguments, **fields)
            is_settled = program.calls[-2:] == (("heal", ()), ("settle", ()))
    return kit, is_settled


def failure(kit: Cluster) -> str:
    """The message with which ``check()`` fails; empty if it passes."""
    with warnings.catch_warnings(action="ignore"):  # the advice on a variant's harmless habits
        try:
            kit.check()
        except CheckFailed as error:
            return str(error)
        except WrongUse as error:  # the only client went down before the first block
            assert not any(kit.heights.values())
            return str(error)
    return ""


def examine(program: Program) -> str:
    """Assert the promises of the program's ``check()``, and return its verdict."""
    kit, is_settled = played(program)
    words = failure(kit)
    if words:
        assert program.flaw or not is_settled or words.startswith("check()"), words
        return "fails"
    assert not kit.result().transactions.open or ("fault", (CLIENT_CRASH,)) in program.calls
    if program.flaw and any(fault.every for fault in kit.scenario.faults):
        return "passes"  # a validator that keeps crashing has no deadline until that stops
    saved = cluster(scenario=kit.scenario).run()
    assert [check.detail for check in saved.checks if not check.ok] == []
    kit.run_for(LATER)
    assert failure(kit) == ""
    return "passes"

"""What a check is, its result, and the bookkeeping that every check shares."""

from __future__ import annotations

from collections.abc import Mapping
from typing import ClassVar, Final, Literal

import msgspec

from chainsim.checks.context import CheckContext, NodeStatus, RunEnd
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed, Installed, Proven, Reached, Record, Signed
from consensus.types import NodeId, Sequence

Kind = Literal["safety", "liveness", "coverage", "money"]

AtHeight = Executed | Installed | Proven | Reached | Signed
"""The records that name a height."""

FINDINGS_KEPT: Final = 100
"""Findings that one check keeps; it counts the rest."""


NOBODY_HONEST: Final = "no validator is honest throughout the run"


class Finding(msgspec.Struct, frozen=True):
    """One breach of a property: when, where, at which height, and what it means."""

    at_us: int
    node: NodeId
    height: Sequence
    what: str
    category: str = ""
    """The class of the failure, by which code tells a check's failures apart: a fixed word
    ("livelock", "no-quorum"), never drawn from a run. Empty: the check knows one class only."""

    def __str__(self) -> str:
        place = f"at {seconds(self.at_us)}"
        if self.node:
            place += f", node {self.node}"
        if self.height:
            place += f", height {self.height}"
        return f"{place}: {self.what}"


class CheckResult(msgspec.Struct, frozen=True):
    """A property's verdict; ``detail`` is one line for people."""

    name: str
    kind: Kind
    ok: bool
    detail: str
    findings: tuple[Finding, ...] = ()
    """The breaches in order of time, the first ``FINDINGS_KEPT`` of them."""
    judged: bool = True
    """False: the run gave nothing to judge, as ``detail`` says; then ``ok`` is True and means
    nothing."""
    notes: tuple[str, ...] = ()
    """Facts for the closing line of the run, such as a long outage."""


class Check:
    """Reads the trace of one run and judges one property; one instance per run."""

    name: ClassVar[str]
    kind: ClassVar[Kind] = "safety"
    needs_honest: ClassVar[bool] = True
    """Without an honest validator it can't judge anything."""
    subscribes: tuple[type[Record], ...]
    """The record types that ``on_record`` wants; it gets no others."""
    names: tuple[str, ...] = ()
    """Of ``Signed`` it gets only these types, of ``Reached`` only these events; empty: all. Who
    subscribes to both names some of each."""

    def __init__(self, context: CheckContext) -> None:
        self.context = context
        self.findings: list[Finding] = []
        self._breaches = 0

    def listen(self, recorder: Recorder) -> None:
        """Asks ``recorder`` for what it reads."""
        for kind in self.subscribes:
            recorder.subscribe(kind, self.on_record, self.names)

    def on_record(self, record: Record) -> None:
        """Takes one record, in trace order. Cheap, and never raises."""
        raise NotImplementedError

    def catch_up(self) -> None:
        """Reads what it has put off, if it does that: then ``findings`` are up to date."""

    def finish(self, end: RunEnd) -> CheckResult:
        """The verdict; called once, when the run is over."""
        self.at_end(end)
        return self.result()

    def at_end(self, end: RunEnd) -> None:
        """What can only be judged once the run is over; most have nothing to add."""

    def is_waiting(self) -> bool:
        """Whether something is open that it can only judge if the run goes on."""
        return False

    def is_decided(self, now_us: int) -> bool:
        """Whether its verdict can't change any more, though it may be waiting."""
        return True

    def wants_more(self, now_us: int, nodes: Mapping[NodeId, NodeStatus]) -> bool:
        """Whether a run that is over should go on a little, so that it can judge these nodes.
        Nothing of that is recorded or measured."""
        return False

    def forget(self, last: Sequence) -> None:
        """No honest validator speaks of heights up to ``last`` any more: what is remembered of
        them may go. (``left_behind`` says when.)"""

    def held(self) -> str:
        """What was examined, in words, when nothing is wrong."""
        raise NotImplementedError

    def empty(self) -> str:
        """Why the run has given it nothing to judge so far; "" if it has."""
        return ""

    def unjudged(self) -> str:
        """Why it can't judge the run as it stands; "" if it can."""
        if self.needs_honest and not self.context.honest:
            return NOBODY_HONEST
        return "" if self._breaches else self.empty()

    def fail(
        self, at_us: int, node: NodeId, height: Sequence, what: str, category: str = ""
    ) -> None:
        """Records a breach; recording is append-only."""
        self._breaches += 1
        if len(self.findings) < FINDINGS_KEPT:
            words = self.context.protocol.say(what)
            self.findings.append(Finding(at_us, node, height, words, str(category)))

    def fail_at(self, record: AtHeight, what: str, category: str = "") -> None:
        """Records a breach at the time, node and height of ``record``."""
        self.fail(record.at_us, record.node, record.sequence, what, category)

    def result(self) -> CheckResult:
        reason, say = self.unjudged(), self.context.protocol.say
        if reason:
            return CheckResult(self.name, self.kind, True, say(reason), judged=False)
        if not self._breaches:
            return CheckResult(self.name, self.kind, True, say(self.held()))
        detail = str(self.findings[0])
        if self._breaches > 1:
            detail += f" (and {self._breaches - 1} more)"
        return CheckResult(self.name, self.kind, False, detail, tuple(self.findings))


def seconds(at_us: int) -> str:
    """``1234567`` as ``1.234567 s``, ``20_000_000`` as ``20 s``."""
    sign = "-" if at_us < 0 else ""
    whole, part = divmod(abs(at_us), 1_000_000)
    digits = f".{part:06d}".rstrip("0") if part else ""
    return f"{sign}{whole}{digits} s"


def short(digest: bytes) -> str:
    """The first 4 bytes in hex: enough to tell two digests apart on a screen."""
    return digest[:4].hex() or "none"


def one(kind: str) -> str:
    """A type of message as a sentence has it: ``a COMMIT``."""
    return f"{'an' if kind[:1] in 'aeiou' else 'a'} {kind.upper()}"

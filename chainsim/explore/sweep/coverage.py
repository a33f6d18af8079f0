"""Records what happened in each run of ``chainsim explore``, to report what never happened.

Each kind of event has a *coverage name*, such as ``view-change``, ``fault:crash`` or ``tx:BID``.
The classes here collect these names from the records of a run's trace.
"""

from collections.abc import Iterable, Iterator
from functools import cache
from typing import Final

import msgspec
from msgspec import inspect
from msgspec.structs import asdict

from chainsim.checks.base import Check, CheckResult
from chainsim.checks.sometimes import Events
from chainsim.explore.generate.faults.other_nodes import node_kinds_hit
from chainsim.explore.generate.market.ledger import has_market
from chainsim.explore.sweep.changes import Changes
from chainsim.simulation.status import MessageCounts
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import (
    Accused,
    Executed,
    FaultChanged,
    FaultTouched,
    NodeChanged,
    Reached,
    Record,
    Sent,
    TimerExpired,
)
from consensus.declaring.external import Packet
from nodes.ledger.transactions import BODIES, ContractCall, Transaction, decode
from scenarios.faults.byzantine import ALTER
from scenarios.schema import Scenario
from scenarios.tables.qbft_spec import Qbft

WANTED: Final = (
    "view-change",
    "checkpoint",
    "timeout",
    "null-request",
    "crash",
    "restart",
    "misbehaviour",
)
"""Events that every sweep should contain, besides each kind of fault that it may draw."""
OWN_CHECK: Final = "check:"
"""The prefix of the coverage name of a user's check that reached a verdict."""
MUTABLE: Final = "mutable:"
IMMUTABLE: Final = "immutable:"
"""Prefixes of the kinds of packet that did, or didn't, offer an attacker a field to alter."""
FAULT: Final = "fault:"
"""The prefix for a kind of fault that began."""
EFFECT: Final = "effect:"
"""The prefix for a kind of fault that did something, such as losing a message."""
CHANGE: Final = "change:"
"""The prefix for a change of validators or settings that came into force."""
ATTACK: Final = "attack:"
"""The prefix for a Byzantine behaviour that really carried out its attack."""
CALL: Final = "call:"
"""The prefix of a contract's call that the ledger accepted, as in ``call:escrow.lock``."""
OPTION: Final = "option:"
"""Prefix of an option of QBFT that differed from its default."""
LEADERS: Final = OPTION + "leaders"
"""The coverage name of a run with ``consensus.leaders``."""


class Coverage:
    """Collects the names of the protocol events, fault kinds and message types that occurred in a
    run, so that a sweep can report what it never exercised."""

    def __init__(self, scenario: Scenario, recorder: Recorder) -> None:
        transactions = Transactions()
        self._seen: Final = transactions.seen
        self._seen.update(node_kinds_hit(scenario), changed_options(scenario))
        if has_market(scenario) or scenario.contracts:
            recorder.subscribe(Executed, transactions.on_executed)
        self._events: Final = Events()
        for kind in (Reached, Executed, TimerExpired, NodeChanged, FaultChanged, Accused):
            recorder.subscribe(kind, self._on_record)
        # The behaviour ``ALTER`` changes fields in the messages (packets) of a user's protocol.
        if any(getattr(fault, "behaviour", "") == ALTER for fault in scenario.faults):
            recorder.subscribe(Sent, self._on_packet, (Packet.TYPE,))
        behaviours = enumerate(getattr(fault, "behaviour", "") for fault in scenario.faults)
        self._attacks: Final = {index: name for index, name in behaviours if name}
        recorder.subscribe(FaultTouched, self._on_effects)
        self._changes: Final = Changes(scenario)
        recorder.subscribe(Executed, self._changes.on_executed)

    def seen(self, messages: MessageCounts, checks: Iterable[CheckResult]) -> tuple[str, ...]:
        """Return the sorted names of all events that have occurred in the run."""
        names = [f"message:{kind}" for kind, count in messages.sent.items() if count]
        names += [f"dropped:{cause}" for cause, count in messages.dropped_by_cause.items() if count]
        names += [f"claim:{rule}" for check in checks for rule in check.claim_rules]
        names += [CHANGE + change for change in self._changes.seen]
        return tuple(sorted({*self._seen, *names}))

    def _on_effects(self, record: FaultTouched) -> None:
        if record.touched:
            self._seen.add(EFFECT + record.kind)
        if record.index in self._attacks and any(deeds.attacked for deeds in record.deeds):
            self._seen.add(ATTACK + self._attacks[record.index])

    def _on_packet(self, record: Sent) -> None:
        packet = record.message
        assert isinstance(packet, Packet)
        self._seen.add((MUTABLE if packet.mutable else IMMUTABLE) + (packet.KIND or packet.TYPE))

    def _on_record(self, record: Record) -> None:
        if type(record) is Reached:
            self._seen.add(record.event)
        elif type(record) is FaultChanged:
            self._seen.add(FAULT + record.kind)
        if name := self._events.name_of(record):
            self._seen.add(name)


def changed_options(scenario: Scenario) -> Iterator[str]:
    """The coverage names of a list of leaders, and of the options in ``[consensus.qbft]`` that
    differ from their defaults."""
    if scenario.consensus.leaders:
        yield LEADERS
    defaults = asdict(Qbft())
    for name, value in asdict(scenario.consensus.qbft or Qbft()).items():
        if value != defaults[name]:
            yield OPTION + name


def own_verdicts(scenario: Scenario, judged: Iterable[Check | CheckResult]) -> tuple[str, ...]:
    """The coverage names of the user's own checks among those that reached a verdict."""
    users_checks = scenario.expect.checks or ()
    return tuple(OWN_CHECK + check.name for check in judged if check.name in users_checks)


class Transactions:
    """Collects the transaction kinds that succeeded (``tx:BID``), and the optional fields that
    were set in any block (``field:BID.price_e4``, or ``field:reference`` in the envelope)."""

    def __init__(self) -> None:
        self.seen: Final[set[str]] = set()
        self._height = 0

    def on_executed(self, record: Executed) -> None:
        block = record.block
        # Every validator reports each block, so read it only the first time.
        if block is None or record.sequence <= self._height:
            return
        self._height = record.sequence
        for request, receipt in zip(block.batch.requests, block.receipts, strict=False):
            if receipt.code == "OK":
                self.seen.add(f"tx:{receipt.type}")
            if transaction := decode(request.operation):
                if receipt.code == "OK" and isinstance(body := transaction.body, ContractCall):
                    self.seen.add(f"{CALL}{body.contract}.{body.method}")
                self._add("field:", transaction)
                self._add(f"field:{transaction.type}.", transaction.body)

    def _add(self, prefix: str, value: msgspec.Struct) -> None:
        """Note each optional field that is set in ``value`` or in the structs nested in it."""
        for name, default, inner in _fields(type(value)):
            content = getattr(value, name)
            if content != default:
                if default is not msgspec.NODEFAULT:
                    self.seen.add(prefix + name)
                if inner:
                    for item in content if isinstance(content, tuple) else (content,):
                        self._add(f"{prefix}{name}.", item)


def optional_fields(kind: str = "") -> Iterator[str]:
    """The coverage names of the optional fields of a transaction kind, or else of the envelope."""

    def names(prefix: str, cls: type) -> Iterator[str]:
        for name, default, inner in _fields(cls):
            if default is not msgspec.NODEFAULT:
                yield prefix + name
            if inner:
                yield from names(f"{prefix}{name}.", inner)

    return names(f"field:{kind}.", BODIES[kind]) if kind else names("field:", Transaction)


@cache
def _fields(cls: type) -> tuple[tuple[str, object, type | None], ...]:
    """List (name, default, nested struct type) for each optional or nested field of ``cls``."""
    fields = []
    for field in msgspec.structs.fields(cls):
        inner = None if field.name == "body" else _struct_in(inspect.type_info(field.type))
        default = field.default if field.default_factory is msgspec.NODEFAULT else ()
        if inner or default is not msgspec.NODEFAULT:
            fields.append((field.name, default, inner))
    return tuple(fields)


def _struct_in(type_: inspect.Type) -> type | None:
    """The struct class in a type such as ``X``, ``X | None`` or ``tuple[X, ...]``, if any."""
    match type_:
        case inspect.StructType():
            return type_.cls
        case inspect.Metadata(type=inner) | inspect.VarTupleType(item_type=inner):
            return _struct_in(inner)
        case inspect.UnionType():
            return next(filter(None, map(_struct_in, type_.types)), None)
    return None

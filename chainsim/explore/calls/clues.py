"""Collects *clues*: values that a contract's calls are likely to accept, or to compare with.

They come from its settings and the constants in its code, from the scenario's own calls, and from
the rows of its tables.
"""

import dataclasses
import datetime
import dis
from base64 import b64encode
from collections import defaultdict
from collections.abc import Container, Iterator, Mapping
from contextlib import suppress
from decimal import Decimal
from enum import Enum
from itertools import islice, pairwise
from types import CodeType, FunctionType
from typing import Any, Final

import msgspec

from chainsim.explore.calls.moves import Call
from nodes.ledger.contracts.contract import Contract
from nodes.ledger.contracts.debts import Debt
from nodes.ledger.contracts.holds import Hold
from nodes.ledger.contracts.money import Money
from nodes.ledger.contracts.program import ContractProgram
from nodes.ledger.contracts.reading import PartyId
from nodes.ledger.transactions import ContractCall, decode_body
from nodes.ledger.values.codes import Refused
from scenarios.plan.context import cheap_context
from scenarios.plan.contracts import load_programs
from scenarios.schema import Scenario
from scenarios.workload.calls import Calls
from scenarios.workload.script import Script
from scenarios.workload.verbs import Verbs

MAX_EXAMPLES: Final = 100
"""The number of calls that are taken from each workload."""
MAX_ITEMS: Final = 20
"""The number of items of a collection that count as clues."""
MAX_DEPTH: Final = 6
_PLAIN: Final = frozenset({int, Decimal, Money, datetime.timedelta, datetime.date})
_TIME_UNITS: Final = ("weeks", "days", "hours", "minutes", "seconds", "milliseconds")


class Clues(defaultdict[object, list[Any]]):
    """Values by their type. The texts that name parties are under ``PartyId``."""

    def __init__(self) -> None:
        super().__init__(list)

    def add(self, value: object, parties: Container[str], depth: int = MAX_DEPTH) -> None:
        """Add a value, or the parts of a record or a collection. Others are ignored."""
        if isinstance(value, Enum):
            return
        if isinstance(value, str):
            self[PartyId if value in parties else str].append(value)
        elif type(value) in _PLAIN:
            self[type(value)].append(value)
        elif isinstance(value, Hold):
            self[Hold].append(value)
            self[PartyId].append(value.owner)
            self[int].append(value.number)
        elif isinstance(value, Debt):
            self[Debt].append(value)
            self[PartyId] += (value.debtor, value.creditor)
            self[int].append(value.number)
        elif depth:
            for part in _parts_of(value):
                self.add(part, parties, depth - 1)

    def drop_repetitions(self) -> None:
        for values in self.values():
            values[:] = dict.fromkeys(values)


def _parts_of(value: object) -> list[object]:
    if (fields := _fields_of(value)) is not None:
        return list(fields.values())
    if isinstance(value, dict):
        return list(islice(value.items(), MAX_ITEMS))
    if isinstance(value, set | frozenset):  # Their own order differs between processes.
        return sorted(value, key=repr)[:MAX_ITEMS]
    return list(value[:MAX_ITEMS]) if isinstance(value, list | tuple) else []


def _fields_of(value: object) -> dict[str, object] | None:
    if isinstance(value, msgspec.Struct):
        return msgspec.structs.asdict(value)
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    return None


def constants_of(program: ContractProgram) -> Iterator[object]:
    """A contract's settings, and the constants in its class and in the code of its methods."""
    yield from program.settings.values()
    for base in program.kind.__mro__:
        if base in Contract.__mro__:
            continue
        for name, member in vars(base).items():
            if name.startswith("__") or name in program.settings:
                continue
            if isinstance(member, property):
                member = member.fget  # noqa: PLW2901
            if isinstance(member, FunctionType):
                yield from _constants_in(member.__code__, member.__globals__)
            else:
                yield member


def _constants_in(code: CodeType, names: Mapping[str, object]) -> Iterator[object]:
    """The literals of a function, and the values of its global ``names``. This reads bytecode,
    since a class from a notebook has no source."""
    for instruction, following in pairwise(dis.get_instructions(code)):
        value = instruction.argval
        if instruction.opname == "LOAD_GLOBAL":
            yield names.get(value)
        elif instruction.opname not in ("LOAD_CONST", "LOAD_SMALL_INT"):
            continue
        elif isinstance(value, CodeType):
            yield from _constants_in(value, names)
        elif isinstance(value, str):
            yield from _meanings_of(value)
        elif isinstance(value, int):
            yield value, Decimal(value)
            match following.argval:
                case (str(unit),) if unit in _TIME_UNITS:  # as in ``timedelta(days=3)``
                    with suppress(OverflowError):
                        yield datetime.timedelta(**{unit: value})
        elif not following.opname.startswith("CALL_KW"):  # Those are the names of arguments.
            yield value


def _meanings_of(text: str) -> Iterator[object]:
    """A literal text as a number or a word. A sentence is the reason of a refusal, and no clue."""
    if text.replace(".", "", 1).isdecimal():
        yield Decimal(text)
    elif text and " " not in text:
        yield text


def example_calls(scenario: Scenario) -> tuple[Call, ...]:
    """The calls in a scenario's steps, and the first ones of its flows. They may have arguments
    that nobody could guess, such as the hash of a sealed bid."""
    context = cheap_context(scenario)
    programs = load_programs(context.genesis)
    calls = []
    for index, workload in enumerate(scenario.workload):
        if not isinstance(workload, Verbs | Script | Calls):
            continue
        steps = workload.submissions(msgspec.structs.replace(context, index=index))
        for step in islice((step for step in steps if step.type == "CONTRACT_CALL"), MAX_EXAMPLES):
            body = decode_body(step.operation)
            if isinstance(body, ContractCall) and body.contract in programs:
                with suppress(Refused):  # A script may state wrong arguments on purpose.
                    arguments = _as_drawn(programs[body.contract].arguments(body))
                    cosigner = next(iter(step.cosigners), None)
                    calls.append(Call(body.contract, body.method, arguments, step.party, cosigner))
    return tuple(calls)


def _as_drawn(value: Any) -> Any:
    """A typed argument in the form of ``Call.arguments``."""
    if isinstance(value, Money):
        return value
    if isinstance(value, Enum):
        return value.value
    if isinstance(value, bytes | bytearray):
        return b64encode(value).decode()
    if isinstance(value, set | frozenset):
        return sorted(map(_as_drawn, value), key=repr)
    if isinstance(value, list | tuple):
        return list(map(_as_drawn, value))
    fields = value if isinstance(value, dict) else _fields_of(value)
    if fields is None:
        return value
    return {_as_drawn(key): _as_drawn(item) for key, item in fields.items()}

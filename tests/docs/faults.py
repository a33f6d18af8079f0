"""Generates an example of each fault kind."""

from __future__ import annotations

from pathlib import Path
from typing import Final

from msgspec import inspect

from scenarios import loader
from scenarios.errors import ScenarioErrors
from scenarios.faults import FAULTS, Fault, NodeFault
from scenarios.faults.base import LineFault
from scenarios.faults.client import ClientFault

ROOT: Final = Path(__file__).parents[2]

BASE_SCENARIO: Final = """schema = 1
name = "example"
duration = "60s"

[genesis]
include = "market"

[[genesis.parties]]
id = "mallory"
role = "dealer"

[[genesis.accounts]]
id = "mallory/cash"
owner = "mallory"
balance = ["1000.00 PKR"]

[[observers]]
id = "auditor"
""" + "".join(
    f'[[validators]]\nid = "{id_}"\n' for id_ in ("mof", "sbp", "pvara", "exchange-a", "bank-a")
)
"""Scenario that defines the nodes and parties named in the fault examples."""

SAMPLES: Final[dict[str, str]] = {
    "rate": '"50/s"',
    "duration": '"100ms"',
    "time": '"100ms"',
    "signed-duration": '"400ms"',
    "factor": "20.0",
    "probability": "0.2",
    "bandwidth": '"1Mbit"',
}
"""Example value for a required field, by unit."""

CHOICES: Final[dict[str, str]] = {
    "add-validator": 'node = "auditor"',
    "revoke-licence": 'node = "exchange-a"',
    "drift": "rate = 1.02",
    "link": "loss = 0.2",
    "mangle": 'type = "commit"\ndrop = true',
    "partition": 'groups = [["mof", "sbp"], ["pvara", "bank-a"]]',
    "priorities": 'order = ["sbp", "mof"]',
    "stage": 'isolated = ["primary"]\ncue = "election"\nfor = "2s"',
    "power-loss": 'nodes = ["mof", "sbp"]',
    "proactive-recovery": 'every = "10s"',
    "byzantine": 'behaviour = "equivocate"',
    "restart": 'downtime = "2s"',
}
"""Explicit example fields for fault kinds that need more than the required ones."""

MAX_LINES: Final = 4
"""Line limit of a fault example, exceeded only if the fault would otherwise be invalid."""

_BASE: Final = {field.encode_name for field in inspect.type_info(Fault).fields}  # type: ignore[union-attr]


def example(kind: str) -> str:
    """Builds a short, valid ``[[faults]]`` table of the given kind."""
    lines = [f'kind = "{kind}"']
    given = {line.split(" = ")[0]: line for line in CHOICES.get(kind, "").splitlines()}
    struct = FAULTS[kind]
    if not {"node", "nodes", "from", "type", "order", "groups"} & set(given):
        lines += _target(struct)
    lines += given.values()
    for field in _fields(struct):
        if field.required and field.encode_name not in given:
            lines.append(f"{field.encode_name} = {_sample(field.type)}")
    for further in ('at = "5s"', 'for = "2s"'):
        needed = not _loads(lines)
        if (needed or len(lines) < MAX_LINES) and _loads([*lines, further]):
            lines.append(further)
    return "\n".join(["[[faults]]", *lines])


def _target(struct: type[Fault]) -> list[str]:
    if issubclass(struct, ClientFault):
        return ['node = "mallory"']
    if issubclass(struct, NodeFault):
        return ['node = "sbp"']
    return ['from = "sbp"'] if issubclass(struct, LineFault) else []


def _fields(struct: type[Fault]) -> tuple[inspect.Field, ...]:
    info = inspect.type_info(struct)
    assert isinstance(info, inspect.StructType)
    return info.fields


def _sample(type_: inspect.Type) -> str:
    unit = (type_.extra or {}).get("unit") if isinstance(type_, inspect.Metadata) else None
    assert unit in SAMPLES, f"what does an example say for {type_}? add it to CHOICES"
    return SAMPLES[unit]


def _loads(lines: list[str]) -> bool:
    try:
        loader.load_text(BASE_SCENARIO + "[[faults]]\n" + "\n".join(lines) + "\n")
    except ScenarioErrors:
        return False
    return True


def examples() -> str:
    """Formats the examples of all fault kinds as one TOML block, without repeating any."""
    kinds_by_text: dict[tuple[str, str], list[str]] = {}
    for kind, struct in FAULTS.items():
        fields = [f.encode_name for f in _fields(struct) if f.encode_name not in _BASE]
        known = [name for name in fields if name not in ("node", "nodes")]
        more = f"# Specific fields: {', '.join(known)}.\n" if known else ""
        without_kind = example(kind).replace(f'kind = "{kind}"', "")
        kinds_by_text.setdefault((more, without_kind), []).append(kind)
    parts = []
    for (more, _), (first, *others) in kinds_by_text.items():
        alike = f"# Likewise: {', '.join(others)}.\n" if others else ""
        parts.append(f"{more}{example(first)}\n{alike}")
    return "```toml\n" + "\n".join(parts) + "```\n"

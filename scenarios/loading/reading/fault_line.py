"""Reads a fault from a line of text, such as ``crash node=primary at=5s for=10s``.

Users type such lines after ``--fault`` or into the dashboard. A line becomes a *raw* table, as if
parsed from ``[[faults]]`` in a file, and is then validated in the same way.
"""

import re
from collections.abc import Iterable
from itertools import pairwise
from typing import Any, Final, get_args, get_origin

import msgspec
from msgspec.structs import replace

from nodes.byzantine import BEHAVIOURS
from scenarios.derived_facts import protocol_declaration
from scenarios.errors import ScenarioError, ScenarioErrors, lines_by_group, quoted, typo_hint
from scenarios.faults import FAULTS, Fault, client
from scenarios.faults.byzantine import named_twins
from scenarios.loading.cross_field_rules.placement import occupied_cities
from scenarios.loading.cross_field_rules.rules import problems
from scenarios.loading.user_notation.notation import Notation
from scenarios.loading.user_notation.scenario_toml import scenario_to_document
from scenarios.market.node_groups import ALL_VALIDATORS
from scenarios.plan.newcomers import without_business
from scenarios.plan.node_names import KEYWORDS, SELECTING, NodeNames
from scenarios.plan.selectors import with_owners_resolved
from scenarios.schema import Scenario
from scenarios.syntax.conversion import Converter, Plain
from scenarios.syntax.field_remedies import for_kind
from scenarios.syntax.overrides import parse_value
from scenarios.syntax.typed_line import STRING, split_line

EXAMPLES: Final = {
    **dict.fromkeys(FAULTS, "node=exchange-a at=5s for=10s"),
    **{str(fault.__struct_config__.tag): "node=mallory rate=5/s for=5s" for fault in client.FAMILY},
    **dict.fromkeys(("restart", "late-start", "diverge", "bit-rot"), "node=exchange-a at=5s"),
    **dict.fromkeys(("remove-validator", "rotate-key", "revoke-licence"), "node=exchange-a at=5s"),
    **dict.fromkeys(("slow", "slow-fsync"), "node=primary factor=20 for=10s"),
    **dict.fromkeys(("skew", "jump"), "node=exchange-a by=2s"),
    "change-view": "node=all at=5s",
    "fire-timer": "node=exchange-a timer=status at=5s",
    "partition": "groups=ministry,central-bank/exchange-a,exchange-b for=10s",
    "link": "node=exchange-a loss=10% latency=200ms for=10s",
    "clog": "from=ministry to=exchange-a for=10s",
    "flapping": "from=ministry down=1s up=2s for=10s",
    "mangle": "from=primary type=commit drop=true for=10s",
    "priorities": "order=exchange-a,ministry step=50ms for=10s",
    "stage": "isolated=primary for=10s",
    "drift": "node=exchange-a rate=1.1 for=10s",
    "add-validator": "node=newcomer at=5s",
    "proactive-recovery": "at=5s every=10s until=30s",
    "byzantine": "node=primary behaviour=equivocate",
    "outsider": "impersonates=primary for=10s",
    "send-message": """to=ministry message='{"type":"state-proof","sender":"x","states":[]}'""",
}
"""Fields with which each kind of fault is valid in the scenario ``sandbox``."""

_SPACED: Final = re.compile(rf"({STRING})|\s*([=/]|,(?!\s+[\w.]+\s*=))\s*")
"""Matches a quoted string, or a separator within a field together with the spaces around it. A
comma before the next ``key=`` is not such a separator."""
_KEYS: Final = {"behavior": "behaviour", "duration": "for", "nodes": "node"}
"""Alternative spellings of field names."""
_MANGLE_ACTIONS: Final = {
    **dict.fromkeys(("drop", "lose", "loss", "packet-loss"), "drop"),
    **dict.fromkeys(("delay", "lag", "latency", "slow"), "delay"),
}
"""A word with which users try to disturb messages -> the field of ``mangle`` that does so."""
_SHARE: Final = re.compile(r"[0-9.]+%?")
_AMOUNTS: Final = {"drop": _SHARE, "delay": re.compile(r"[0-9.]+[mu]?s")}
"""The form of each such field's value."""


def read_fault_line(text: str, scenario: Scenario, now_us: int) -> Fault:
    """Read a fault for a loaded scenario; by default it begins at ``now_us``.

    Unlike a file, a line may make more than f validators Byzantine. Raises ``ScenarioErrors``.
    """
    validators = [validator.id for validator in scenario.validators]
    table = fault_table(text, f"{now_us}us", validators)
    fault = read_fault(table, scenario, Notation(scenario_to_document(scenario), {}, ()).plain)
    expect = replace(scenario.expect, safety="ignore")
    if errors := single_fault_problems(fault, replace(scenario, expect=expect)):
        raise ScenarioErrors(text, errors)
    return fault


def read_fault(table: dict[str, Any], scenario: Scenario, plain: Plain) -> Fault:
    """Convert a raw table to a fault of ``scenario``, as the loader would. ``plain`` translates the
    scenario's notation for values. Raises ``ScenarioErrors``."""
    table = NodeNames.of(scenario, occupied_cities(scenario)).in_fault(table)
    converter = Converter({Fault: FAULTS}, plain)
    fault = converter.struct(Fault, table, table["kind"])
    if converter.errors:
        raise ScenarioErrors(table["kind"], converter.errors)
    fault = fault.meant_for(protocol_declaration(scenario))
    return with_owners_resolved(replace(scenario, faults=(fault,))).faults[0]


def single_fault_problems(fault: Fault, scenario: Scenario) -> list[ScenarioError]:
    """The errors that a fault has as the only fault of a scenario. Messages name it by its kind."""
    errors = []
    # The fault may name a twin, so keep the faults that start twins, but ignore their own errors.
    twins = [other for other in scenario.faults if named_twins([other])]
    others = tuple(f"faults[{index}]" for index in range(1, len(twins) + 1))
    for error in problems(replace(without_business(scenario), faults=(fault, *twins))):
        if error.path.startswith("faults") and not error.path.startswith(others):
            path = error.path.replace("faults[0]", fault.kind)
            errors.append(ScenarioError(path, error.message.replace("faults[0]", fault.kind)))
    return errors


def unknown_fault_message(kind: str, also_valid: Iterable[str] = ()) -> str:
    """The message for an unknown kind of fault, which lists the kinds by family."""
    families: dict[str, list[str]] = {}
    for name, fault in FAULTS.items():
        families.setdefault(fault.__module__.rpartition(".")[2], []).append(name)
    hint = for_kind(kind, FAULTS) or typo_hint(kind, [*FAULTS, *also_valid]) or "."
    listed = "; ".join(lines_by_group(families))
    return f"unknown kind of fault {quoted(kind)}{hint} The kinds by family are {listed}"


def stated_fault_table(text: str) -> dict[str, Any]:
    """The raw table of the fields that a line states. Raises ``ScenarioErrors`` for an unknown
    kind, or a word that belongs to no field."""
    kind, *words = split_line(_SPACED.sub(r"\1\2", text)) or [""]
    words = [word.removesuffix(",") for word in words]
    kind = kind.removeprefix("kind=").lower()
    if kind not in FAULTS and kind in BEHAVIOURS:
        kind, words = "byzantine", [kind, *words]
    _refuse_guess_at_mangle(text, kind, words)
    if kind not in FAULTS:
        raise _fault_line_error(text, unknown_fault_message(kind, BEHAVIOURS))
    types = _field_types(kind)
    table: dict[str, Any] = {"kind": kind}
    fields = _split_fields(text, words, types)
    # Two short forms stand for other fields: "partition nodes=a,b", and "mangle drop=10%".
    named = next((key for key in ("node", "nodes") if key in fields), None)
    if kind == "partition" and named and "groups" not in fields:
        # The nodes that a partition doesn't list form the other group.
        table["groups"] = [_parse_value("node", fields.pop(named), 1)]
    is_share = kind == "mangle" and _SHARE.fullmatch(fields.get("drop", ""))
    if is_share and "probability" not in fields:
        fields |= {"drop": "true", "probability": fields["drop"]}
    for key, value in fields.items():
        outer, _, inner = key.partition(".")
        if key == "when" and not value.startswith("{"):
            inner = "event"
        if inner and isinstance(table.setdefault(outer, {}), dict):
            table[outer][inner] = _parse_value(inner, value, 0)
        elif key == "node" and "nodes" in types and ("," in value or value.startswith("[")):
            table["nodes"] = _parse_value(key, value, 1)
        else:
            table[key] = _parse_value(key, value, _list_depth(types.get(key)))
    return table


def _field_types(kind: str) -> dict[str, Any]:
    """The type of each field of a kind of fault, by the name that users write."""
    return {field.encode_name: field.type for field in msgspec.structs.fields(FAULTS[kind])}


def _refuse_guess_at_mangle(text: str, kind: str, words: list[str]) -> None:
    """Raise ``ScenarioErrors`` with the right line for a guess such as ``drop rate=10%`` or
    ``slow by=500ms``. ``words`` are those after the ``kind``."""
    action = _MANGLE_ACTIONS.get(kind)
    if action is None or not words:
        return
    other_fields = {*_field_types("mangle"), *_KEYS} - {action}
    amount, rest = "", []
    for previous, word in pairwise(["", *words]):
        # A value follows its key as in "at=5s", "at 5s" or "when.since=5s".
        key, value = word.split("=", 1) if "=" in word else (previous, word)
        if key.partition(".")[0] not in other_fields and _AMOUNTS[action].fullmatch(value):
            amount = value
        else:
            rest.append(word)
    if kind == "slow" and not amount:  # With a factor, this is the fault of a slow CPU.
        return
    problem = "slow takes a factor for the CPU" if kind == "slow" else f"{kind} is no kind of fault"
    amount = amount or ("true" if action == "drop" else "200ms")
    line = " ".join(("mangle", f"{action}={amount}", *rest))
    raise _fault_line_error(text, f"{problem}; to {action} messages, write {quoted(line)}")


def fault_table(text: str, default_at: str, validators: list[str]) -> dict[str, Any]:
    """The ``stated_fault_table`` of a line, with defaults for its targets and its time."""
    table = stated_fault_table(text)
    kind = table["kind"]
    if kind == "byzantine" and "behaviour" not in table:
        remedy = "such as behaviour=equivocate; `chainsim run --fault help` lists them"
        raise _fault_line_error(text, f"byzantine needs a behaviour, {remedy}")
    add_default_targets(table, validators)
    # A fault of the kind "stage" needs no time, since it begins when the previous stage ends.
    if "when" not in table and kind != "stage":
        table.setdefault("at", default_at)
    return table


def add_default_targets(table: dict[str, Any], validators: list[str]) -> None:
    """Complete the table of a line that names no nodes."""
    kind = table["kind"]
    if "nodes" in FAULTS[kind].__struct_fields__ and "nodes" not in table:
        # A view change that only the primary asks for would not happen.
        table.setdefault("node", ALL_VALIDATORS if kind == "change-view" else "primary")
    if kind == "partition":
        half = len(validators) // 2
        table.setdefault("groups", [validators[:half], validators[half:]])
    if kind == "link" and "to" not in table and "node" not in table:
        table.setdefault("from", validators)


def _split_fields(text: str, words: list[str], types: dict[str, Any]) -> dict[str, str]:
    """Return the text of each field by its name. Nodes, groups and a behaviour may be given without
    ``key=``: ``crash v1 v2`` means ``crash node=v1,v2``."""
    fields: dict[str, str] = {}
    remaining = iter(words)
    for word in remaining:
        if "=" in word:
            key, _, value = word.partition("=")
        elif word in types:  # as in "at 5s"
            key, value = word, "true" if types[word] is bool else next(remaining, "")
        elif word in BEHAVIOURS and "behaviour" in types:
            key, value = "behaviour", word
        elif "node" in types or "groups" in types:
            key, value = "node" if "node" in types else "groups", word
        else:
            raise _fault_line_error(text, f"expected FIELD=VALUE, got {quoted(word)}")
        if _KEYS.get(key) in types:  # Otherwise, the error names the field as it was typed.
            key = _KEYS[key]
        if key == "node" and key in fields:
            value = f"{fields[key]},{value}"
        elif key == "groups" and key in fields and value == word:  # as in "a,b c,d"
            value = f"{fields[key]}/{value}"
        elif key in fields or key == "kind":
            raise _fault_line_error(text, f"the field `{key}` is given twice")
        fields[key] = value
    return fields


def _list_depth(type_: Any) -> int:
    """0 for a single value, 1 for a list, and 2 for a list of lists."""
    inner = max(map(_list_depth, get_args(type_)), default=0)
    return inner + 1 if get_origin(type_) is tuple else inner


def _parse_value(key: str, text: str, depth: int) -> Any:
    """Read a value as ``--set`` does, but also ``a,b`` as a list, ``a,b/c,d`` as groups, and
    tables and arrays whose strings lack quotes."""
    value = parse_value(text)
    if isinstance(value, list | dict):
        return value
    if text.startswith("{") and text.endswith("}"):
        pairs = (item.partition("=") for item in split_line(text[1:-1], ", "))
        return {name: _parse_value(name, item, 0) for name, _, item in pairs}
    if depth:
        is_array = text.startswith("[") and text.endswith("]")
        separators = "/|" if depth > 1 and not is_array else ", "
        items = split_line(text[1:-1] if is_array else text, separators)
        return [_parse_value(key, item, depth - 1) for item in items]
    if key in SELECTING:  # The field selects nodes; a bare number means that many random ones.
        return f"random:{text}" if text.isdigit() else KEYWORDS.get(text, value)
    return value


def _fault_line_error(text: str, message: str) -> ScenarioErrors:
    return ScenarioErrors(f"fault {quoted(text)}", [ScenarioError("", message)])

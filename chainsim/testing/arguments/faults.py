"""Builds and validates faults from the arguments of a test's calls, such as ``c.crash("r1")``.

The arguments are converted to a *table*, the dict that the TOML parser would give for the same
fault in a scenario file. The scenario loader then reads it, so tests and files obey the same rules.
``base`` is the scenario to which the fault is added, and ``WrongUse`` the error for bad arguments.
"""

from collections.abc import Iterable, Mapping
from decimal import Decimal
from typing import Any, Final

import msgspec

from chainsim.api.values import importable_name
from chainsim.testing.errors import WrongUse, as_wrong_use
from scenarios.errors import ScenarioErrors
from scenarios.faults import FAULTS, Fault
from scenarios.faults.base import STAGE_ENDED
from scenarios.faults.byzantine import ByzantineFault
from scenarios.faults.membership import VERB_OF
from scenarios.loading.converting.phase import FAMILIES
from scenarios.loading.user_notation.notation import Notation
from scenarios.loading.user_notation.scenario_toml import scenario_to_document
from scenarios.schema import Scenario
from scenarios.syntax.conversion import Converter
from scenarios.values.units import UnitError

_FAR_US: Final = 1 << 60
"""A duration so long that no fault is refused for beginning after the scenario's end."""


def parse_fault_line(base: Scenario, line: str, fields: Mapping[str, Any]) -> dict[str, Any]:
    """Parse a line in the notation of the option ``--fault``, such as ``"link to=r1 loss=50%"``.
    Returns its table, including ``kind``, updated with ``fields``. Raises ``WrongUse``."""
    from scenarios.loading.reading.fault_line import add_default_targets, stated_fault_table

    try:
        table = stated_fault_table(line) | _kwargs_to_table(fields)
    except ScenarioErrors as error:
        raise WrongUse("; ".join(map(str, error.errors))) from None
    add_default_targets(table, [validator.id for validator in base.validators])
    plain = Notation(scenario_to_document(base), {}, ()).plain
    for key in table.keys() & {"at", "until"}:  # they may be dates or times of day
        try:
            table[key] = plain("time", table[key], key)
        except UnitError as error:
            raise WrongUse(f"{table['kind']}.{key}: {error}") from None
    return table


def with_trigger_from(fault: Fault, now_us: int) -> Fault:
    """Return the fault with its trigger (``when``) limited to events from ``now_us`` on. A replay
    of the run would otherwise also count the events before the test added the fault."""
    when = fault.when
    if when is None or when.event == STAGE_ENDED or (when.since or 0) >= now_us:
        return fault
    return msgspec.structs.replace(fault, when=msgspec.structs.replace(when, since=now_us))


def read_fault(base: Scenario, kind: str, fields: Mapping[str, Any], now_us: int) -> Fault:
    """Build a fault from scenario-file fields; by default it begins at ``now_us``.

    A trailing underscore is dropped (``from_``, ``for_``). Raises ``WrongUse`` with the scenario
    loader's message if the fields are invalid.
    """
    from scenarios.loading.reading import fault_line

    if kind not in FAULTS:
        raise WrongUse(fault_line.unknown_fault_message(str(kind)))
    # "mangle" is the kind of fault behind a cluster's ``drop``, ``hold`` and ``delay``.
    if kind == "mangle" and any(map(callable, fields.values())):
        raise WrongUse(
            'name the type of the messages, as in drop("prepare", to="r3"), and filter with from_, '
            "to, view, sequence, nth or probability. A function takes the place of the type: "
            "drop(lambda m: m.sequence > 2). To change messages, write a chainsim.Attack"
        )
    if isinstance(nodes := fields.get("nodes"), tuple) and int in map(type, nodes):
        raise WrongUse(f'name a validator by its id, as in {kind}("{base.validators[0].id}")')
    table = _kwargs_to_table({"kind": kind, **fields})
    if kind == "stage" and now_us > 0:
        raise WrongUse("stages follow one another from time 0: add them before time passes")
    if "when" not in table and kind != "stage":
        table.setdefault("at", f"{now_us}us")
    try:
        fault = fault_line.read_fault(table, base, lambda _unit, value, _path: value)
    except ScenarioErrors as error:
        raise WrongUse("; ".join(map(str, error.errors))) from None
    check_fault(base, fault, now_us)
    return fault


def refuse_ignored_fields(fault: Fault, fields: Mapping[str, Any]) -> None:
    """Raise ``WrongUse`` if one of ``fields`` has no effect on ``fault``, built from them."""
    for name, value in fields.items():
        # ``Cluster.mangle`` passes () for ``type`` and ``picks`` by default; that is no mistake.
        if value == [] or (value == () and name not in ("type", "picks")):
            raise WrongUse(f"an empty `{name}` counts as left out, not as none: skip this call")
    if isinstance(fault, ByzantineFault):
        for name in fault.given_options():
            if name not in fault.traits.OPTIONS:
                raise WrongUse(f"`{name}` is ignored by {fault.behaviour}: leave it out")


def flatten_arguments(arguments: Iterable[Any]) -> tuple[Any, ...]:
    """Return the arguments of a call, with each list or tuple replaced by its items."""
    items: list[Any] = []
    for value in arguments:
        items += value if isinstance(value, list | tuple) else [value]
    return tuple(items)


def read_table[T: msgspec.Struct](cls: type[T], fields: Mapping[str, Any], path: str) -> T:
    """Convert keyword arguments to the struct ``cls``, as the loader converts a table of a file.
    Raises ``WrongUse``, whose message calls the table ``path``."""
    converter = Converter(FAMILIES)
    struct = converter.struct(cls, _kwargs_to_table(fields), path)
    if converter.errors:
        raise WrongUse("; ".join(str(error) for error in converter.errors))
    assert isinstance(struct, cls)
    return struct


def check_fault(base: Scenario, fault: Fault, now_us: int) -> None:
    """Raise ``WrongUse`` if a fault names unknown nodes, begins in the past, or changes the
    validator set."""
    from scenarios.loading.reading.fault_line import single_fault_problems

    if fault.kind in VERB_OF:
        raise WrongUse(
            f"{fault.kind} changes the committee by transactions that are planned before the "
            "run: write it into a scenario"
        )
    if errors := single_fault_problems(fault, msgspec.structs.replace(base, duration=_FAR_US)):
        raise WrongUse("; ".join(map(str, errors)))
    begins_us = fault.begins_us()
    if begins_us is not None and begins_us < now_us:
        # Unrounded, because the two times may be a microsecond apart.
        begins, now = (f"{Decimal(us) / 1_000_000:f} s" for us in (begins_us, now_us))
        raise WrongUse(f"{fault.kind} begins at {begins}, and it is {now} already")


def _kwargs_to_table(fields: Mapping[str, Any]) -> dict[str, Any]:
    """Convert keyword arguments to a table: omit None, and write ``for`` for ``for_``."""
    stated = {name: value for name, value in fields.items() if value is not None}
    return {name.removesuffix("_"): _to_toml_value(value) for name, value in stated.items()}


def _to_toml_value(value: Any) -> Any:
    """Convert a Python value to the types that the TOML parser returns."""
    if isinstance(value, float):
        return Decimal(str(value))
    if isinstance(value, type):  # a user's subclass of ``Attack``, which files give by name
        with as_wrong_use():
            return importable_name(value, "behaviour")
    if isinstance(value, list | tuple):
        return [_to_toml_value(item) for item in value]
    if isinstance(value, Mapping):
        return {name: _to_toml_value(item) for name, item in value.items()}
    return value

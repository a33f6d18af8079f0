"""Lists the public interface as flat names: ``python -m tests.stored.contract``.

Each release's list is stored as ``names.txt`` in its folder.
"""

from __future__ import annotations

import importlib
import inspect
import re
from collections.abc import Iterator
from pathlib import Path
from types import ModuleType
from typing import Any, Union, get_args, get_origin, get_type_hints

import click
import msgspec

PAGE = Path(__file__).parents[2] / "docs/reference/public-api.md"
MODULES = {
    module: re.findall(r"`(\w+)`", main_names)
    for module, main_names in re.findall(
        r"^\| `([\w.]+)` \|.*\| (.*) \|$", PAGE.read_text("utf-8"), re.MULTILINE
    )
}
"""The public modules, each with the names that the page gives as examples."""

TABLES = {
    "fault": ("scenarios.faults", "FAULTS"),
    "workload": ("scenarios.workload", "WORKLOADS"),
    "behaviour": ("nodes.byzantine", "BEHAVIOURS"),
    "check": ("chainsim.checks.suite", "CHECKS"),
    "protocol": ("consensus.protocol", "PROTOCOLS"),
    "transaction": ("nodes.ledger.transactions", "BODIES"),
    "metric": ("scenarios.tables.metrics", "METRICS"),
}


def names() -> Iterator[str]:
    """Yields a name for each command option, exit code, field, public symbol and make target."""
    yield from _commands()
    yield from _exit_codes()
    yield from _fields(
        "summary", importlib.import_module("chainsim.results.values.summary").RunSummary, ()
    )
    yield from _fields("scenario", importlib.import_module("scenarios.schema").Scenario, ())
    wire = importlib.import_module("chainsim.users_protocols.external.wire")
    for line in (wire.AnyEvent, wire.Greeting, wire.Effect):
        yield from _fields("json-lines", line, ())
    for module in MODULES:
        yield from _module(module)
    yield from _party_results()
    for kind, (module, table) in TABLES.items():
        entries = getattr(importlib.import_module(module), table)
        for entry in entries:
            yield f"{kind} {entry if isinstance(entry, str) else entry.name}"
            if kind in ("fault", "workload"):
                yield from _fields(kind, entries[entry], ())
    for name in importlib.import_module("scenarios.loader").shipped():
        yield f"shipped scenario {name}"
    makefile = Path(importlib.import_module("scenarios").__path__[0]).parent / "Makefile"
    for target in re.findall(r"^([a-z][\w-]*):", makefile.read_text("utf-8"), re.MULTILINE):
        yield f"make {target}"


def _commands() -> Iterator[str]:
    group = importlib.import_module("chainsim.cli.group").cli
    context = click.Context(group)
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        assert command is not None
        for parameter in command.params:
            choices = getattr(parameter.type, "choices", None) or ("",)
            for option in parameter.opts:
                for choice in choices:
                    yield f"command {name} {option} {choice}".rstrip()


def _exit_codes() -> Iterator[str]:
    for code in importlib.import_module("chainsim.support.exit_codes").ExitCode:
        yield f"exit code {code.name} {code.value}"


def _party_results() -> Iterator[str]:
    """Yields the fields and methods of what each method of ``chainsim.Party`` returns."""
    party = importlib.import_module("chainsim").Party
    for name, method in inspect.getmembers(party, inspect.isfunction):
        if not name.startswith("_"):
            path, kind = f"chainsim.Party.{name}()", get_type_hints(method)["return"]
            yield from _fields(path, kind, ())
            if not get_args(kind):
                yield from (f"{path}.{it}" for it in dir(kind) if not it.startswith("_"))


def _fields(path: str, kind: Any, above: tuple[Any, ...]) -> Iterator[str]:
    """Yields the field paths of a struct, recursively."""
    for part in (kind, *get_args(kind)):
        if isinstance(part, type) and issubclass(part, msgspec.Struct) and part not in above:
            for field in msgspec.structs.fields(part):
                tag = part.__struct_config__.tag
                here = f"{path}[{tag}]" if tag else path
                yield f"{here}.{field.encode_name}"
                yield from _fields(f"{here}.{field.encode_name}", field.type, (*above, part))
        elif part is not kind:
            yield from _fields(path, part, above)


def public_names(module: ModuleType) -> list[str]:
    """The names in a module's ``__all__``, or else those that it defines without an underscore."""
    name = module.__name__
    return getattr(module, "__all__", None) or [
        found
        for found, value in vars(module).items()
        if not found.startswith("_") and getattr(value, "__module__", name) == name
        if not inspect.ismodule(value)
    ]


def _module(name: str) -> Iterator[str]:
    module = importlib.import_module(name)
    for found in public_names(module):
        value = getattr(module, found)
        yield f"{name}.{found}"
        yield from _parameters(f"{name}.{found}", value)
        if inspect.isclass(value):
            fields = getattr(value, "__struct_fields__", ())  # parameters, too
            for attribute in dir(value):
                if not attribute.startswith("_") and attribute not in fields:
                    member = inspect.getattr_static(value, attribute)
                    yield f"{name}.{found}.{attribute}"
                    if inspect.isfunction(member):
                        yield from _parameters(f"{name}.{found}.{attribute}", member)


def _parameters(path: str, value: Any) -> Iterator[str]:
    """Yields a callable's parameter names, with the index of each positional one."""
    if get_origin(value) is Union and not callable(value):  # callable before Python 3.14
        yield from (f"{path}(args 0)", f"{path}(kwargs 1)")
    try:
        parameters = inspect.signature(value).parameters.values()
    except (TypeError, ValueError):
        return
    for place, parameter in enumerate(parameters):
        if parameter.name.startswith("_") or parameter.name == "self":
            continue
        at = "" if parameter.kind is parameter.KEYWORD_ONLY else f" {place}"
        yield f"{path}({parameter.name}{at})"


if __name__ == "__main__":
    print("\n".join(sorted(set(names()))))

"""Lists the names that today's code offers to programs. ``manual.py`` pins those of a release."""

import importlib
import inspect
import re
from collections.abc import Iterator
from types import ModuleType
from typing import Any, NamedTuple, get_args, get_type_hints

import click
import msgspec

import chainsim
from chainsim._packages import PACKAGES, ROOT
from chainsim.checks.suite import CHECKS
from chainsim.cli.group import cli
from chainsim.processes.deployed.intents import Result, Results
from chainsim.results.values.summary import RunSummary
from chainsim.support.exit_codes import ExitCode
from chainsim.users_protocols.external import wire
from consensus.declaring.lookup import PROTOCOLS
from nodes.byzantine import BEHAVIOURS
from nodes.ledger.transactions import BODIES
from scenarios.faults import FAULTS
from scenarios.loader import shipped
from scenarios.schema import Scenario
from scenarios.tables.metrics import METRICS
from scenarios.workload import WORKLOADS

PAGE = ROOT / "docs/reference/public-api.md"
MODULES = {
    module: re.findall(r"`(\w+)`", main_names)
    for module, main_names in re.findall(
        r"^\| `([\w.]+)` \|.*\| (.*) \|$", PAGE.read_text("utf-8"), re.MULTILINE
    )
}
"""The public modules, each with the names that the page gives as examples."""


class Name(NamedTuple):
    """A member of a list, such as the option ``--seed`` of ``command run``."""

    owner: str
    member: str

    def __str__(self) -> str:
        return f"{self.owner}: {self.member}"


def listed_names() -> Iterator[Name]:
    """Yields the names that the manual leaves to ``--help``, or that stored scenarios contain."""
    yield from _commands()
    yield from (Name("exit codes", f"{code.name}={code.value}") for code in ExitCode)
    lists = {
        "faults": FAULTS,
        "workloads": WORKLOADS,
        "behaviours": BEHAVIOURS,
        "checks": CHECKS,
        "protocols": PROTOCOLS,
        "transactions": BODIES,
        "figures": METRICS,
        "shipped scenarios": shipped(),
    }
    for owner, members in lists.items():
        yield from (Name(owner, member) for member in members)


def other_names() -> Iterator[Name]:
    """Yields the names that are public only if the manual shows them."""
    yield from _fields("summary", RunSummary)
    yield from _fields("scenario", Scenario)
    for owner, kinds in (("fault", FAULTS), ("workload", WORKLOADS)):
        for kind in kinds.values():
            yield from _fields(owner, kind)
    for line in (wire.AnyEvent, wire.Greeting, wire.Effect):
        yield from _fields("pipe", line)
    for module in MODULES:
        yield from _module(module)
    yield from _party_results()
    for target in re.findall(r"^([a-z][\w-]*):", (ROOT / "Makefile").read_text("utf-8"), re.M):
        yield Name("make", target)
    for package in PACKAGES:
        for source in (ROOT / package).rglob("*.py"):
            for variable in re.findall(r'"(CHAINSIM_\w+)"', source.read_text("utf-8")):
                yield Name("environment", variable)


def _commands() -> Iterator[Name]:
    """Yields each command, its options, and their choices as ``--option=choice``."""
    context = click.Context(cli)
    for name in cli.list_commands(context):
        yield Name("commands", name)
        for parameter in cli.get_command(context, name).params:
            if isinstance(parameter, click.Option):
                for option in (*parameter.opts, *parameter.secondary_opts):
                    yield Name(f"command {name}", option)
                    for choice in getattr(parameter.type, "choices", ()):
                        yield Name(f"command {name}", f"{option}={choice}")


def _party_results() -> Iterator[Name]:
    """Yields the fields and methods of what each method of ``chainsim.Party`` returns."""
    for name, method in inspect.getmembers(chainsim.Party, inspect.isfunction):
        if not name.startswith("_"):
            path, kind = f"chainsim.Party.{name}", get_type_hints(method)["return"]
            yield from _fields(path, list[Result] if kind is Results else kind)
            if not get_args(kind):
                yield from (Name(path, it) for it in dir(kind) if not it.startswith("_"))


def _fields(path: str, kind: Any, above: tuple[Any, ...] = ()) -> Iterator[Name]:
    """Yields the fields of a struct, recursively."""
    for part in (kind, *get_args(kind)):
        if isinstance(part, type) and issubclass(part, msgspec.Struct) and part not in above:
            tag = part.__struct_config__.tag
            owner = f"{path}[{tag}]" if tag else path
            for field in msgspec.structs.fields(part):
                yield Name(owner, field.encode_name)
                yield from _fields(f"{owner}.{field.encode_name}", field.type, (*above, part))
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


def _module(name: str) -> Iterator[Name]:
    module = importlib.import_module(name)
    for found in public_names(module):
        path, value = f"{name}.{found}", getattr(module, found)
        yield Name(name, found)
        if value is Scenario:  # Its fields are listed as those of a file.
            continue
        if inspect.isfunction(value) or inspect.isclass(value):
            yield from _parameters(path, value)
        if inspect.isclass(value):
            for attribute in dir(value):
                if not attribute.startswith("_"):
                    yield Name(path, attribute)
                    if inspect.isfunction(member := inspect.getattr_static(value, attribute)):
                        yield from _parameters(f"{path}.{attribute}", member)


def _parameters(path: str, function: Any) -> Iterator[Name]:
    """Yields the parameters. One that can be given by position has its index, as in ``seed@2``."""
    try:
        parameters = inspect.signature(function).parameters.values()
    except ValueError:  # a class whose constructor is built into Python
        return
    for place, parameter in enumerate(it for it in parameters if it.name != "self"):
        index = "" if parameter.kind is parameter.KEYWORD_ONLY else f"@{place}"
        yield Name(f"{path}()", parameter.name + index)

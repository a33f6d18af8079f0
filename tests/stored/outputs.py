"""Lists the fields of JSON, CSV and the API's results, by producing them."""

import json
import shlex
import shutil
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import chainsim as api
from chainsim.support.exit_codes import Refused
from tests.stored.runs import FORK, RUNS, TRADES
from tests.unit.cli.conftest import SMALL

COMMANDS = (
    "list --json",
    "run small.toml --vary validators=4,5 --csv",
    "explore explore-base --seeds 1 --jobs 1 --json",
    "exhaust small.toml --views 1 --timeouts 0 --json",
    "compare fork fork --json",
    "replay fork --verify --json",
    "forensics fork --json",
    "verify fork/evidence/02-exchange-b-conflicting-prepare.json --json",
    "export fork --format csv -o tables",
    "export trades --format csv -o tables",
    "run small.toml --seeds 2 --json",
    "run small.toml --vary validators=4 --json",
    "run small.toml --vary cpu.sign=1ms..2ms --limit 'finality_p99 <= 1s' --burst --json",
    "run small.toml --vary cpu.sign=1ms..2ms --limit 'finality_p99 <= 1s' --burst --csv",
    "seats small.toml --json",
    "costs small.toml --json",
    "costs small.toml --trades 240/day --json",
    "explore small.toml --worst finality_p50 --seeds 4 --jobs 1 --no-shrink --json",
)
CALLS = {
    "chainsim.run": lambda: api.run("small.toml"),
    "chainsim.open_run": lambda: api.open_run("trades"),
    "chainsim.vary": lambda: api.vary("small.toml", {"validators": [4]}),
    "chainsim.sweep": lambda: api.sweep("small.toml", seeds=1),
    "chainsim.seats": lambda: api.seats("small.toml"),
    "chainsim.costs": lambda: api.costs("small.toml", trades=240),
    "chainsim.capacity": lambda: api.capacity(
        "small.toml", "cpu.sign", "1ms", "2ms", "finality_p99 <= 1s", burst=True
    ),
}
DATA_KEYS = frozenset(
    {"by_code", "by_type", "coverage", "finality_stages_us", "lines", "views", "waits_us", "work"}
)
"""The objects whose keys are data, such as message types or validators, and not fields."""


def fields(chainsim, command: str) -> list[str]:
    """Runs a command or call in the current folder; returns its columns, keys or attributes."""
    Path("small.toml").write_text(SMALL, "utf-8")
    shutil.copytree(RUNS[FORK], "fork")
    shutil.copytree(RUNS[TRADES], "trades")
    if command in CALLS:
        return list(_attributes(CALLS[command]()))
    done = chainsim(*shlex.split(command))
    if command.startswith("export"):
        tables = sorted(Path("tables").glob("*.csv"))
        return [f"{t.stem}.{name}" for t in tables for name in _columns(t.read_text("utf-8-sig"))]
    assert done.stdout, done.stderr
    if command.endswith("--csv"):
        return _columns(done.stdout)
    return sorted(set(json_keys(json.loads(done.stdout))))


def _columns(table: str) -> list[str]:
    return table.splitlines()[0].split(",")


def json_keys(value: object, prefix: str = "") -> Iterator[str]:
    """Yields the path of each field of a JSON value."""
    for item in value if isinstance(value, list) else [value]:
        for key, inner in item.items() if isinstance(item, dict) else ():
            yield prefix + key
            if isinstance(inner, list):
                yield from json_keys(inner, f"{prefix}{key}[].")
            elif key not in DATA_KEYS:
                yield from json_keys(inner, f"{prefix}{key}.")


def _attributes(result: object) -> Iterator[str]:
    """Yields the public attributes of an API result, and the columns of its tables."""
    for name in dir(result):
        if not name.startswith("_"):
            yield name
            with suppress(Refused):  # a table that is newer than a stored run
                if isinstance(table := getattr(result, name), api.Table):
                    yield from (f"{name}.{column}" for column in table)

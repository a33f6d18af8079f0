"""Lists the fields of ``--json`` and CSV output: ``python -m tests.stored.outputs``."""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import chdir
from pathlib import Path

from tests.unit.cli.conftest import SMALL, environment

FORK = Path(__file__).parent / "6f8ddc4/colluders-fork-1-eb706c95"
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
)


def fields(chainsim, command: str) -> list[str]:
    """Runs ``command`` in the current folder; returns its CSV columns or JSON keys."""
    Path("small.toml").write_text(SMALL, "utf-8")
    shutil.copytree(FORK, "fork", dirs_exist_ok=True)
    done = chainsim(*command.split())
    if command.startswith("export"):
        tables = sorted(Path("tables").iterdir())
        return [f"{t.stem}.{name}" for t in tables for name in _columns(t.read_text("utf-8-sig"))]
    assert done.stdout, done.stderr
    if command.endswith("--csv"):
        return _columns(done.stdout)
    return sorted(set(_keys(json.loads(done.stdout))))


def _columns(table: str) -> list[str]:
    return table.splitlines()[0].split(",")


def _keys(value: object, prefix: str = "") -> Iterator[str]:
    """Descends only into lists: the keys of nested objects may be data, such as message types."""
    for item in value if isinstance(value, list) else [value]:
        for key, inner in item.items() if isinstance(item, dict) else ():
            yield prefix + key
            if isinstance(inner, list):
                yield from _keys(inner, f"{prefix}{key}[].")


def _in_subprocess(*arguments: str):
    command = [sys.executable, "-m", "chainsim", *arguments]
    return subprocess.run(command, env=environment(), capture_output=True, text=True, check=False)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder, chdir(folder):
        found = {command: " ".join(fields(_in_subprocess, command)) for command in COMMANDS}
    print(json.dumps(found, indent=1))

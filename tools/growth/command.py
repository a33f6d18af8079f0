"""``python -m tools.growth``: measures rows in subprocesses, and prints and saves the table."""

import os
import platform
import subprocess
import sys
from pathlib import Path
from typing import Final

import msgspec
import rich_click as click

from chainsim._version import __version__
from chainsim.cli.common import options, output
from chainsim.support.exit_codes import ExitCode, Refused
from chainsim.support.output_kinds import OutputKind, matching, refuse_replacing, write_output
from scenarios.errors import did_you_mean
from tools.growth.measure import Growth
from tools.growth.rows import ROWS, SUPERLINEAR

GOAL: Final = 1.3
"""The highest cost per unit at 10 N, as a multiple of that at N."""

HEADER: Final = (
    f"{'row':<18}{'N':>7}{'CPU s':>8}{'at 10 N':>9}{'ratio':>7}{'MB':>8}{'at 10 N':>9}{'ratio':>7}"
)
_SAVED: Final = OutputKind("table of growth", matching(rb'\{\s*"growth": \d'))


@click.command()
@click.argument("rows", nargs=-1)
@click.option("--list", "listing", is_flag=True, help="List the rows, measure nothing.")
@options.file("--save", "Save the results.")
@options.as_json
def command(rows: tuple[str, ...], save: Path | None, *, listing: bool, as_json: bool) -> int:
    """Compare the cost per unit of workloads at sizes N and 10 N.

    ROWS are names from --list, and ROW=N sets a row's size. Without any, all rows are measured.
    Exits with 1 if a run fails or a row misses the goal.
    """
    if listing:
        for name, (make, _) in ROWS.items():
            output.write(f"{name:<18}{make.__doc__}\n")
        return ExitCode.OK
    if save is not None:
        refuse_replacing(save, _SAVED)
    wanted = [_sized(row) for row in rows or ROWS]
    if not as_json:
        output.write(HEADER + "\n")
    found: list[Growth] = []
    for name, n in wanted:
        done = subprocess.run(
            [sys.executable, "-P", "-m", "tools.growth.measure", name, str(n)],
            env={**os.environ, "PYTHONPATH": str(Path(__file__).parents[2])},
            capture_output=True,
            text=True,
            check=False,
        )
        if done.returncode:
            output.note(f"row {name}: {done.stderr.strip()}")
            continue
        found.append(msgspec.json.decode(done.stdout, type=Growth))
        if not as_json:
            output.write(line(found[-1]) + "\n")
        if save is not None:
            write_output(save, _SAVED, _encoded(found))
    if as_json:
        output.write_utf8_to_stdout(_encoded(found).decode())
    is_met = len(found) == len(wanted) and not any(map(misses_goal, found))
    return ExitCode.OK if is_met else ExitCode.EXPECTATION


def _sized(row: str) -> tuple[str, int]:
    """The name and N of ``ROW`` or ``ROW=N``."""
    name, has_size, size = row.partition("=")
    if name not in ROWS:
        raise Refused(f'no row "{name}"{did_you_mean(name, ROWS)}; see --list')
    if has_size and not (size.isdecimal() and int(size) > 1):
        raise Refused(f'"{row}": wanted a size of at least 2, like {name}={ROWS[name][1]}')
    return name, int(size) if has_size else ROWS[name][1]


def misses_goal(row: Growth) -> bool:
    return row.name not in SUPERLINEAR and max(row.time_ratio, row.memory_ratio) > GOAL


def line(row: Growth) -> str:
    text = f"{row.name:<18}{row.n:>7,}{row.cpu_s[0]:>8.2f}{row.cpu_s[1]:>9.2f}"
    text += f"{row.time_ratio:>7.2f}{row.memory_mb[0]:>8.1f}{row.memory_mb[1]:>9.1f}"
    return f"{text}{row.memory_ratio:>7.2f}{f'  above {GOAL}' if misses_goal(row) else ''}"


def _encoded(rows: list[Growth]) -> bytes:
    saved = {"growth": 1, "chainsim": __version__, "python": platform.python_version()}
    return msgspec.json.format(msgspec.json.encode(saved | {"rows": rows}), indent=1) + b"\n"

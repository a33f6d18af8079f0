"""Names the right command or option for a word that chainsim doesn't know.

Users first try the words of the tools that they know, such as git, k6, pytest, docker and Caliper.
Those words are not aliases: a script that used one would depend on a guess about its meaning.
"""

import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

import click

from chainsim.cli.common import output
from chainsim.support.change_options import OPTIONS
from scenarios.errors import typo_hint
from scenarios.support import data_files, shell

USUAL_WORDS: Final = {
    # Commands. The user's own arguments take the place of the example in braces.
    "run {programme}": "start, simulate, sim, exec, launch, up, play, test, demo",
    "run {--rate 100}": "load, loadtest, load-test, benchmark, perf",
    "run {programme} --live": "dashboard, live, watch, ui, tui, top, monitor, --live",
    "run --fault help": "fault, faults, crash, partition, inject",
    "run {programme} --vary consensus.protocol=pbft,qbft": "--protocols, --vary",
    "list": "ls, scenarios, examples",
    "new {my-market}": "init, create, generate, scaffold",
    "validate {FILE}": "check, lint, --dry-run, --check",
    "show {@last}": "inspect, describe, info, status, log, logs, view, blocks",
    "show @last {accounts}": "balance, balances, accounts, holders",
    "report {@last}": "html, plot, chart, open, --report, --html",
    "compare {@prev @last}": "diff",
    "replay {@last}": "rerun, reproduce",
    "verify {@last}": "check, audit",
    "export {@last --format csv}": "dump",
    "attack {programme role:exchange}": "cheat, collude",
    "stress {sovereign-week}": "stress-test, outages",
    "designs {sovereign-week week-standby}": "choose, alternatives, versus",
    "seats {programme}": "validators, quorum",
    "explore {explore-protocol}": "fuzz, chaos, sweep, search, test",
    "shrink {@last}": "minimise, minimize, reduce",
    "forensics {@last}": "blame",
    # Options. Each is suggested only for a command that has it.
    "--rate": "--tps, --rps, --qps, --vus, --users, --clients, --load, --throughput, -r",
    "--duration": "--length, --for, --seconds, -d",
    "--stage": "--ramp, --ramp-up",
    "--limit": "--threshold, --thresholds, --slo, --sla, --assert, --expect",
    "--validators": "--nodes, --peers, --replicas, --size, -n",
    "--protocol": "--consensus, --algorithm, --pbft, --qbft, --raft",
    "--fault": "--crash, --kill, --partition, --byzantine, --inject, --chaos",
    "--kinds": "--fault, --faults",
    "--targets": "--node, --party",
    "--for": "--duration",
    "--time": "--duration, --timeout, --max-time",
    "--seeds": "--iterations, --runs, --repeat, --count, --trials, --max-examples",
    "--jobs": "--workers, --parallel, --threads, -j, -n",
    "--stop-on-failure": "--fail-fast, --exitfirst, --maxfail, -x",
    "--live": "--watch, --dashboard, --ui, --tui, --interactive, -w",
    "--set": "--env, --param, --define, --override, -e, -D",
    "--set consensus.protocol=raft": "--protocol",
    "--set consensus.block_interval=1s": "--block-time, --block-interval",
    "--set consensus.block_max_txs=100": "--block-size, --batch-size",
    "--set network.latency=50ms": "--latency, --delay",
    "--set seed=7": "--seed",
    "--at": "--block, --height, --time",
    "--tag": "--filter, -k",
    "--verbose": "--debug, --details",
    "--json": "--format, --summary-export",
    "--csv": "--format",
    "--format": "--html, --pdf, --png, --csv, --xlsx",
    "--junit": "--junitxml, --junit-xml",
    "--out": "--output, --output-dir, --out-dir, -o",
    "-o": "--output, --out",
    "--version": "-v, -V",
}
"""For each spelling of chainsim, the words that users try instead; a word may recur."""

_FOR_ARGUMENT: Final = ("--scenario", "--config", "--file", "--benchconfig", "--name", "-f", "-c")
"""The options with which other tools take what a command here takes as its argument."""
_OF_RUN: Final = ("--protocol", *OPTIONS.by_hand())
"""The options with which ``run`` changes a scenario."""


def unknown_command(arguments: Sequence[str], summaries: Mapping[str, str]) -> str:
    """The error for a command line that begins with no command. ``summaries`` has a line about each
    command."""
    word, *rest = arguments
    error = f'unknown command "{word}"'
    rows = _rows_for(word.lower())
    if not rows and (word in data_files.shipped() or Path(word).suffix == ".toml"):
        rows, rest = ["run {}"], list(arguments)
    if len(rows) == 1:
        return f"{error}; try: {_command_line(rows[0], rest)}"
    if rows:
        choices = (f"  {_command_line(row, rest)}\n      {summaries[_name(row)]}" for row in rows)
        return "\n".join((f"Error: {error}; try one of these:", *choices))
    return error + (typo_hint(word, summaries) or f"; known: {', '.join(summaries)}")


def misplaced_option(option: str, arguments: Sequence[str], commands: Sequence[str]) -> str:
    """The error for an unknown option before the command, or without one."""
    if hint := typo_hint(option, ("--help", "--version")):
        return f"No such option '{option}'{hint}"
    if "--version" in _rows_for(option):
        return f"No such option '{option}'; try: {output.invocation()} --version"
    name = next((word for word in arguments if word in commands), "run")
    rest = [word for word in arguments if word != name]
    line = _command_line(f"{name} {{}}", rest)
    return f"No such option '{option}'. Options follow their command, as in: {line}"


def unknown_option(option: str, context: click.Context) -> str:
    """The error for an option that the command of ``context`` lacks. Click's own guesses are too
    loose, such as ``--fault`` for ``--no-faults``."""
    error = f"No such option '{option}'"
    known = {
        name: parameter
        for parameter in context.command.params
        if isinstance(parameter, click.Option)
        for name in (*parameter.opts, *parameter.secondary_opts)
    }
    rows = _rows_for(option)
    if hint := typo_hint(option, (*known, "--help")):
        return error + hint
    if usable := [row for row in rows if _name(row) in known]:
        choices = (_described(row, known[_name(row)], context) for row in usable)
        return "\n".join((f"Error: {error}; try:", *choices))
    if others := [row for row in rows if not row.startswith("-")]:
        return f"{error}; try: {_command_line(others[0], ())}"
    arguments = [it.name for it in context.command.params if isinstance(it, click.Argument)]
    if option in _FOR_ARGUMENT and arguments:
        return f"{error}; leave it out, and give only its value"
    if option not in _OF_RUN:
        return f"{error}."
    error = f"{option} is an option of `chainsim run`."
    if {"scenario", "run"}.isdisjoint(arguments):
        return error
    return (
        f"{error} Run that first, and give this command the run's folder, or the scenario.toml "
        "in it"
    )


def example_of(name: str) -> str:
    """A whole command line for the command ``name``; empty if the table has none."""
    return next((_command_line(row, ()) for row in USUAL_WORDS if _name(row) == name), "")


def _rows_for(word: str) -> list[str]:
    return [row for row, words in USUAL_WORDS.items() if word in words.split(", ")]


def _name(row: str) -> str:
    """The command or option of a row."""
    return row.partition(" ")[0]


def _command_line(row: str, arguments: Sequence[str]) -> str:
    """A row of a command, with the user's ``arguments``, ready to be copied."""
    if "{" not in row:
        return f"{output.invocation()} {row}"
    before, example, after = (part.split() for part in re.split(r"[{}]", row))
    own = [word for word in arguments if word not in (*before[1:], *after)]
    return f"{output.invocation()} {shell.join((*before, *(own or example), *after))}"


def _described(row: str, option: click.Option, context: click.Context) -> str:
    """A row of an option, with that option's help below it."""
    lacks_value = row == _name(row) and not option.is_flag
    usage = f"{row} {option.make_metavar(context)}" if lacks_value else row
    indent = " " * 6
    return f"  {usage}\n{click.wrap_text(option.help or '', 79, indent, indent)}"

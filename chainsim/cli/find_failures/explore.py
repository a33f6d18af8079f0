"""``chainsim explore``: runs one scenario with many seeds, each with random faults of its own.

Such a series of runs is a *sweep*. This module parses the options and prints the report;
``chainsim.api.exploring`` does the work.
"""

from __future__ import annotations

import re
from functools import cached_property
from itertools import product
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import rich_click as click
from click.core import ParameterSource

from chainsim.cli.common import options, output, own_protocol
from chainsim.cli.common.scenario_argument import load
from chainsim.support.exit_codes import ExitCode, Refused, decisive_exit_code
from chainsim.users_protocols.external.commands import exec_flag
from scenarios.support import shell
from scenarios.syntax.overrides import parse_setting, split_values

if TYPE_CHECKING:
    from collections.abc import Iterator

    from chainsim.api.junit import Suite
    from chainsim.api.sweep_plan import Plan
    from chainsim.explore.sweep.job import Job
    from chainsim.explore.sweep.report import SweepReport

MAX_SEED: Final = 2**63 - 1


class StrategyChoice(click.Choice[str]):
    """The values of ``--strategy``. They are imported on first use, so that commands start fast."""

    case_sensitive = True

    def __init__(self) -> None:
        """Unlike click's class, this one takes no choices."""

    @cached_property
    def choices(self) -> tuple[str, ...]:  # type: ignore[override]
        from chainsim.explore.sweep.strategies import OFFERED

        return OFFERED


def _require_scenario(context: click.Context, _: click.Parameter, name: str | None) -> str | None:
    """Refuses a missing scenario, and names a shipped one to start with."""
    if name is None and not context.resilient_parsing:
        start = f"{output.invocation()} explore"
        context.fail(
            f"Missing argument 'NAME|FILE'. To test a protocol, start with `{start} "
            f"explore-protocol`; to test a market, with `{start} explore-money`."
        )
    return name


@click.command("explore")
@click.argument("scenario", metavar="NAME|FILE", required=False, callback=_require_scenario)
@click.option(
    "--seeds",
    metavar="N[:M]",
    default="1000",
    help="Seeds 0 to N-1, or N to M-1; 0 only searches the calls.  [default: 1000]",
)
@click.option(
    "--calls",
    metavar="N",
    type=click.IntRange(0, MAX_SEED),
    help="Calls of contracts to search before the seeds.  [default: 50,000, or 10 CPU seconds]",
)
@options.jobs_per_core_option("Worker processes; --twice doubles them, so it halves the default.")
@options.executor("seeds")
@click.option("--twice", is_flag=True, help="Run each seed again in another process, and compare.")
@click.option(
    "--strategy",
    type=StrategyChoice(),
    default="swarm",
    show_default=True,
    help="How faults are drawn; ledger draws only transactions, and runs them without a network.",
)
@click.option(
    "--time",
    "limit",
    metavar="5m",
    help="Stop after this time, which includes saving and shrinking.",
)
@click.option("--stop-on-failure", is_flag=True, help="Stop at the first seed that fails.")
@click.option("--resume", is_flag=True, help="Continue an interrupted sweep.")
@click.option(
    "--vary",
    metavar="PATH=A,B,C",
    multiple=True,
    help="Sweep once for each value, or for each combination.",
)
@options.overrides_option("Change a value of the base.")
@options.protocol
@click.option(
    "--sizes", "--validators", metavar="4,5,7", help="Draw the number of validators from these."
)
@click.option("--kinds", metavar="A,B", help="Only these kinds of faults.")
@click.option(
    "--behaviours", metavar="A,B", help="Only these Byzantine behaviours, or module:Class."
)
@click.option(
    "--worst", metavar="METRIC", help="Search for the attacks that make this figure worst."
)
@click.option(
    "--attackers",
    "--attacker",
    metavar="N|A,B",
    multiple=True,
    help="With --worst: the attacking validators, up to f, or only their number.  [default: 1]",
)
@click.option("--no-evidence", is_flag=True, help="With --worst: only attacks that leave no proof.")
@click.option(
    "--shrink/--no-shrink", default=True, help="Shrink the first run of each group of failures."
)
@click.option(
    "--spec/--no-spec",
    default=None,
    help="Check each run against the specification of PBFT.  [default: yes, if it runs PBFT]",
)
@click.option(
    "--save-regressions",
    "regressions",
    is_flag=True,
    help="Copy the first run of each class to regressions/, which the tests run.",
)
@options.as_json
@options.junit
@options.out("Folder for failing runs, and for the journal that --resume reads.")
@options.external_or_classes
@click.pass_context
def command(
    context: click.RichContext,
    /,
    scenario: str,
    seeds: str,
    calls: int | None,
    limit: str | None,
    vary: tuple[str, ...],
    overrides: tuple[str, ...],
    protocol: str | None,
    attackers: tuple[str, ...],
    as_json: bool,
    junit: Path | None,
    **plan_fields: Any,
) -> int:
    """Run many seeds, each with faults drawn by a strategy, with all checks on.

    Failures are grouped, and the first of each group is saved as a run, for replay and shrink. Seed
    i gives the same run whatever the number of jobs. Exits with 3 or 4 if a run fails, and with 1
    if no seed was judged, as when no run decided anything.

    The calls of a scenario's contracts are searched first, and a failure there ends the command.

    With --vary, the variants share --time evenly. Some seeds replace a varied window or latency,
    and a row that ran exactly like the first is named.
    """
    from chainsim.api.arguments import changes_of
    from chainsim.api.exploring import explore
    from chainsim.api.sweep_plan import Plan, with_calls
    from chainsim.cli.common.junit_file import collect_junit_suites
    from chainsim.cli.common.progress import interruptible
    from chainsim.cli.common.sweep_progress import Terminal
    from scenarios.syntax.changes import Purpose

    with collect_junit_suites(junit, scenario) as suites:
        first, last = (0, 0) if seeds == "0" else parse_seed_range(seeds)
        if protocol and "," in protocol:  # shorthand for --vary, as in ``run``
            vary = (f"consensus.protocol={protocol}", *vary)
            protocol = None
        changes = changes_of(overrides, protocol or None, None)
        rows = vary_combinations(vary)
        plan = Plan(
            first=first,
            last=last,
            limit_s=None if limit is None else options.seconds("--time", limit),
            attackers=",".join(attackers) if attackers else None,
            **plan_fields,
        )
        source = context.get_parameter_source("strategy")
        is_narrowed = ":" in seeds or source != ParameterSource.DEFAULT
        plan = with_calls(plan, calls, is_narrowed=is_narrowed)
        # ``--vary`` gives one row of settings for each sweep. Write each as PATH=VALUE overrides.
        varied = [list(map("=".join, row.items())) for row in rows]
        bases = [
            load(scenario, changes.with_settings(texts), purpose=Purpose.SWEEP, to_run=True)
            for texts in varied
        ]
        own_protocol.refuse_unused_classes(bases, (plan.behaviours or "").split(","))
        with interruptible():
            done = explore(list(zip(rows, bases, strict=True)), plan, Terminal())
        reports = [report for _, report in done]
        suites.extend(_junit_suites(scenario, plan, rows, reports))
    _print_reports(reports, [job for job, _ in done], as_json=as_json)
    return decisive_exit_code(ExitCode(report.exit_code) for report in reports)


def _junit_suites(
    scenario: str, plan: Plan, rows: list[dict[str, str]], reports: list[SweepReport]
) -> Iterator[Suite]:
    """Yields the suites of each row of ``--vary``: that of its calls, and that of its seeds."""
    from chainsim.api import junit

    method = f"worst {plan.worst}" if plan.worst else plan.strategy
    for row in rows:
        settings = list(map("=".join, row.items()))
        report = next((report for report in reports if report.varied == row), None)
        if report and (search := report.call_search):
            name = ", ".join((scenario, "calls", *settings))
            yield junit.suite_of_call_search(name, search, is_alone=report.seeds_skipped)
        name = ", ".join((scenario, method, *settings))
        if report and not report.seeds_skipped:
            yield junit.suite_of_sweep(name, report)
        elif plan.has_seeds or report is None:
            yield junit.unfinished(name, "skipped", "not run: an earlier sweep stopped")


def _print_reports(reports: list[SweepReport], jobs: list[Job], *, as_json: bool) -> None:
    if as_json:
        output.write_json({"sweeps": reports})
        return
    from chainsim.explore.sweep.terminal import render

    # The report suggests commands, which need ``--exec`` for an external protocol.
    flags = [exec_flag(job.base.consensus.protocol) for job in jobs]
    context = click.get_current_context(silent=True)
    arguments = shell.join(context.meta.get("chainsim.arguments", ())) if context else ""
    console, program = output.console(), output.invocation()
    parts, sweeps, sweep_flags = [], [], []
    for report, flag in zip(reports, flags, strict=True):
        if report.call_search:
            from chainsim.explore.calls import terminal as calls

            parts.append(calls.render(report.title, report.call_search, program, flag))
        if not report.seeds_skipped:
            sweeps.append(report)
            sweep_flags.append(flag)
    if sweeps:
        parts.append(render(sweeps, program, sweep_flags, arguments))
    for number, part in enumerate(parts):
        if number:
            console.print()
        console.print(part, crop=False)


# -- options ---------------------------------------------------------------------------


def parse_seed_range(text: str) -> tuple[int, int]:
    """Parse ``N`` (from 0) or ``N:M`` into a half-open range of seeds."""
    match = re.fullmatch(r"([0-9]{1,19})(?::([0-9]{1,19}))?", text)
    if match is None:
        raise Refused(f'--seeds: expected N or N:M, like 1000 or 500:600, got "{text}"')
    first, last = (0, int(match[1])) if match[2] is None else (int(match[1]), int(match[2]))
    if not first < last <= MAX_SEED:
        raise Refused(f'--seeds: "{text}" holds no seeds')
    return first, last


def vary_combinations(vary: tuple[str, ...]) -> list[dict[str, str]]:
    """Expand ``--vary`` options into every combination of values, the last changing fastest."""
    from chainsim.studies.planning.variation import require_small_grid

    choices: dict[str, list[str]] = {}
    for option in vary:
        setting = parse_setting(option)
        listed = [value.strip() for value in split_values(setting.value)]
        if not setting.path or not listed or not all(listed):
            raise Refused(f'--vary: expected PATH=A,B,C, like network.loss=0,0.1, got "{option}"')
        if setting.path in choices:
            raise Refused(f'--vary: "{setting.path}" is varied twice')
        choices[setting.path] = listed
    require_small_grid(map(len, choices.values()))
    return [dict(zip(choices, values, strict=True)) for values in product(*choices.values())]

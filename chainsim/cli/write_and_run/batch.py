"""``chainsim run`` with several files, a folder or several seeds: one line per run."""

from collections.abc import Callable, Sequence
from pathlib import Path

from rich.text import Text

from chainsim.api import junit
from chainsim.cli.common import options, output, own_protocol
from chainsim.cli.common.crash_messages import disk_full_message, save_internal_error
from chainsim.cli.common.run_output import next_steps, show
from chainsim.cli.write_and_run.run_request import Request
from chainsim.report.terminal.layout import ASCII, COLOURS, UNICODE
from chainsim.report.wording.outcome.complaints import complaints
from chainsim.report.wording.outcome.verdict import notes, verdict
from chainsim.results.judging.outcome import outcome_of
from chainsim.results.storage.run_folder import as_path_argument
from chainsim.results.values.summary import RunSummary
from chainsim.runs.folder_writing.recorded import RunFailed
from chainsim.support.exit_codes import ExitCode, Refused, decisive_exit_code
from chainsim.support.text.quantities import plural
from scenarios.loader import shipped
from scenarios.schema import Scenario


def is_folder(argument: str) -> bool:
    """Whether an argument means a folder; a shipped scenario's name never does."""
    return bool(argument) and argument not in shipped() and Path(argument).is_dir()


def _expand_folders(arguments: Sequence[str]) -> list[str]:
    """The arguments without repeats, and each folder replaced by its scenario files."""
    sources = []
    for argument in arguments:
        if not is_folder(argument):
            sources.append(argument)
            continue
        files = sorted(path for path in Path(argument).glob("[!.]*.toml") if not path.is_dir())
        if not files:
            raise Refused(f"{argument} has no .toml files; name subfolders separately")
        sources += map(as_path_argument, files)
    return list(dict.fromkeys(sources))


def command(
    request: Request,
    load: Callable[[str], Scenario],
    run: Callable[[str, Scenario], RunSummary],
    suites: list[junit.Suite],
) -> ExitCode:
    """Validates all scenarios, then runs each with every seed; a failure doesn't stop the rest."""
    from chainsim.studies.stress.runs import seeded  # a single run needs no worker processes

    loaded = _load_all(_expand_folders(request.sources), load)
    planned = [
        (source, scenario) for source, first in loaded for scenario in seeded(first, request.seeds)
    ]
    summaries, errors, codes = [], [], []
    for source, scenario in planned:
        name = suite_name(source, scenario)
        if ExitCode.INTERRUPTED in codes:
            suites.append(junit.unfinished(name, "skipped", "not run, because of an interruption"))
            continue
        own_protocol.remember_user_code(scenario)
        try:
            summary = run(source, scenario)
        except (RunFailed, KeyboardInterrupt) as error:
            if isinstance(error, RunFailed):
                message = disk_full_message(error) or save_internal_error(error)
                codes.append(ExitCode.INTERNAL)
            else:
                message = "Interrupted."
                codes.append(ExitCode.INTERRUPTED)
            output.note(f"{name}: {message}")
            errors.append({"source": source, "seed": scenario.seed, "message": message})
            suites.append(junit.unfinished(name, "error", message))
            continue
        summaries.append(summary)
        codes.append(ExitCode(summary.exit_code))
        suites.append(junit.suite_of_run(name, summary, scenario.expect))
        if not request.as_json:
            _print_verdict(name, summary, scenario, shows_load=bool(request.changes.load))
    code = decisive_exit_code(codes)
    if request.as_json:
        output.write_json({"runs": summaries, "errors": errors, "exit_code": int(code)})
    else:
        failed = sum(run_code not in (ExitCode.OK, ExitCode.INTERRUPTED) for run_code in codes)
        left = len(planned) - failed - codes.count(ExitCode.OK)
        total = f"{failed} of {plural(len(planned), 'run')} failed"
        output.console().print(total + (f", {left} not finished" if left else ""), style="bold")
    return code


def suite_name(source: str, scenario: Scenario) -> str:
    """The name of a run in the list of results and in JUnit XML."""
    return f"{source.removeprefix('./')}, seed {scenario.seed}"


def _load_all(
    sources: Sequence[str], load: Callable[[str], Scenario]
) -> list[tuple[str, Scenario]]:
    """Loads all scenarios. Raises ``Refused`` with the errors of all of them."""
    loaded, problems = [], []
    for source in sources:
        try:
            loaded.append((source, load(source)))
        except Refused as error:
            problems.append(str(error) if str(error).startswith(source) else f"{source}: {error}")
    if problems:
        raise Refused("\n".join(problems))
    return loaded


def _print_verdict(name: str, summary: RunSummary, scenario: Scenario, *, shows_load: bool) -> None:
    """Prints a run's verdict on one line and, if it failed, why and how to look into it."""
    if options.is_verbose():
        show(summary, scenario, as_json=False)
        return
    from chainsim.report.terminal.tables import row_grid
    from chainsim.report.wording.summary.rows import load_rows

    console = output.console()
    marks = ASCII if console.options.ascii_only else UNICODE
    tone = outcome_of(summary).tone
    mark = Text(marks.of(tone), COLOURS[tone])
    console.print(Text.assemble(mark, f" {name}: {verdict(summary)}"), soft_wrap=True)
    if shows_load:
        console.print(row_grid(list(load_rows(summary)), console))
    for note in notes(summary):
        console.print(Text(f"    {note}", "dim"), soft_wrap=True)
    if not summary.ok and summary.ended != "interrupted":
        steps = (f"{purpose}: {line}" for purpose, line in next_steps(summary)[:1])
        for line in (*complaints(summary, scenario.expect), *steps):
            console.print(f"    {line}", soft_wrap=True)

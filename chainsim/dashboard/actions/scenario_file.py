"""Saves a dashboard run as a scenario file that reproduces it.

The file includes the faults and the *verbs* (actions such as ``pay``) that the user added while
watching. Two runs are identical if they have the same *digest*, the hash of all their events.
"""

from contextlib import suppress
from functools import partial
from pathlib import Path

from chainsim.dashboard.model.facts import planned_faults
from chainsim.dashboard.model.live_run import LiveRun
from chainsim.support.exit_codes import Refused
from chainsim.support.output_files import write_new
from scenarios.loader import resolved_toml


def save(run: LiveRun, folder: Path) -> Path:
    """Writes the run's scenario to a new file in ``folder``. Raises ``OSError``."""
    text = _file_text(run)
    path, number = folder / f"{run.scenario.name}-live.toml", 1
    while True:
        with suppress(FileExistsError):
            write_new(path, text)
            return path
        number += 1
        path = folder / f"{run.scenario.name}-live-{number}.toml"


def save_as(run: LiveRun, path: Path) -> None:
    """Writes the run's scenario to the file that the user named. Raises ``Refused`` if the name is
    taken or the file can't be written."""
    try:
        write_new(path, _file_text(run))
    except FileExistsError:
        raise Refused(f"not saved: {path} exists; choose another name") from None
    except OSError as error:
        raise Refused(f"can't write {path}: {error.strerror}") from None


def promise(run: LiveRun) -> str:
    """Says how closely the saved file repeats this run, in words that complete "run FILE ..."."""
    if run.REAL:  # real processes, whose timing can't be repeated
        return "has the same faults"
    if run.result is not None and run.result.ended != "interrupted":
        return "gives the same digest"
    # The run is unfinished, so it has no final digest with which to compare.
    return "repeats these blocks"


def _file_text(run: LiveRun) -> str:
    scenario = run.scenario
    # If only a part of the run is saved, the shipped expectations no longer fit.
    if run.saved_end_us is not None:
        scenario = run.with_own_expectations(run.recording.up_to(run.saved_end_us))
    return _header(run) + resolved_toml(scenario)


def _header(run: LiveRun) -> str:
    """The comments at the top of the file: what the user added, and how the run ended."""
    lines = [f"# {run.scenario.name}, seed {run.scenario.seed}, as run in the dashboard."]
    show_time = partial(run.model.info.clock.at, exact=True)
    injected = planned_faults(run.live_faults)
    if injected:
        lines.append("# Injected live (the last faults listed below):")
    else:
        lines.append("# No faults were injected live.")
    for fault in injected:
        begins = "on an event" if fault.from_us is None else show_time(fault.from_us)
        ends = "to the end" if fault.until_us is None else f"until {show_time(fault.until_us)}"
        lines.append(f"#   {begins}: {fault.kind} {fault.what}, {ends}")
    lines += [f"# Typed at {show_time(verb.at or 0)}: {verb}" for verb in run.recording.verbs]
    lines.append("# Faults precede other events of the same microsecond, and apply in file order.")
    if run.saved_end_us is not None:
        lines.append(
            f"# It ends at {show_time(run.saved_end_us)}; raise `duration` to play later steps."
        )
    elif run.result is None or run.result.ended == "interrupted":
        lines.append(f"# Written at {show_time(run.now_us)}, before the run was over.")
    else:
        lines.append(f"# The run was over ({run.result.ended}) at {show_time(run.now_us)}.")
        lines.append(f"# Digest: {run.result.digest}")
    return "\n".join(lines) + "\n\n"

"""Writes the file of ``--junit``, even if the command fails."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from chainsim.api import junit
from chainsim.cli.common import options, output
from chainsim.support.exit_codes import Refused
from chainsim.support.output_files import write_file
from chainsim.support.output_kinds import JUNIT, write_output


@contextmanager
def collect_junit_suites(target: Path | None, name: str) -> Iterator[list[junit.Suite]]:
    """Yields a list to fill with JUnit suites, and afterwards writes them to ``target``, if given.

    An exception is added as an error of ``name``, so that CI never reads a stale or green report.
    """
    suites: list[junit.Suite] = []
    if target is None:
        yield suites
        return
    with output.writing(target):
        target.parent.mkdir(parents=True, exist_ok=True)
        options.refuse_unwritable(target, JUNIT)
        # Empty an earlier report first, in case this process is killed.
        if target.is_file():
            write_file(target, b"")
    try:
        yield suites
    except BaseException as error:
        cause = error.__cause__ or error
        message = str(error) if isinstance(error, Refused) else f"{type(cause).__name__}: {cause}"
        suites.append(junit.unfinished(name, "error", message))
        raise
    finally:
        write_output(target, JUNIT, junit.to_xml(suites))

"""What the commands of a deployed network share."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

import rich_click as click

from chainsim.cli import own_protocol
from chainsim.cli.entry import no_room
from chainsim.exit_codes import Refused
from scenarios.units import UnitError, parse_duration


@contextmanager
def refusing() -> Iterator[None]:
    """Context for deployment commands: turns file errors, except a full disk, into ``Refused``.

    Also makes a custom protocol in the current folder importable.
    """

    own_protocol.find_here()
    try:
        yield
    except OSError as error:
        if no_room(error) or error.filename is None:
            raise
        raise Refused(f"{error.filename}: {error.strerror}") from None


def duration(_context: click.Context, _option: click.Parameter, text: str) -> int:
    """Click callback that parses a duration into microseconds."""

    try:
        return parse_duration(text)
    except UnitError as error:
        raise click.BadParameter(str(error)) from None

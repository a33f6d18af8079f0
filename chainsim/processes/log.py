"""The log for operators: one line for each event, with a level and named fields."""

from __future__ import annotations

import datetime
import json
import logging
import re
import select
from functools import partial
from typing import Final, TextIO

BURST: Final = 10
"""Warnings and errors of one event in ``QUIET_S``. Further ones are only counted, so that strangers
can't fill a disk."""
QUIET_S: Final = 10
LONGEST_FIELD: Final = 400
"""Characters; some fields quote what a peer sent."""

_LOGGER: Final = logging.getLogger("chainsim.node")
_LOGGER.addHandler(logging.NullHandler())


def event(level: int, name: str, /, **fields: object) -> None:
    """Logs an event, if ``write_to`` asked for its level."""
    _LOGGER.log(level, name, extra={"fields": fields})


info: Final = partial(event, logging.INFO)
warning: Final = partial(event, logging.WARNING)
error: Final = partial(event, logging.ERROR)


def write_to(stream: TextIO, node: str, level: str, *, as_json: bool) -> None:
    """From now on, events of ``level`` and above go to ``stream``."""
    handler = logging.StreamHandler(stream)
    handler.setFormatter(_Lines(node, as_json=as_json))
    handler.addFilter(_Bursts())
    handler.addFilter(lambda _: _has_room(stream))
    _LOGGER.handlers = [handler]
    _LOGGER.setLevel(level.upper())


def _has_room(stream: TextIO) -> bool:
    """A pipe that nobody reads costs lines, and doesn't stop the validator."""
    try:
        return bool(select.select((), (stream,), (), 0)[1])
    except (OSError, ValueError):  # not a file of the system
        return True


class _Lines(logging.Formatter):
    def __init__(self, node: str, *, as_json: bool) -> None:
        super().__init__()
        self._node: Final = node
        self._as_json: Final = as_json

    def format(self, record: logging.LogRecord) -> str:
        moment = datetime.datetime.fromtimestamp(record.created, datetime.UTC)
        time = moment.isoformat(timespec="milliseconds").replace("+00:00", "Z")
        level = record.levelname.lower()
        fields = {
            name: value[:LONGEST_FIELD] if isinstance(value, str) else value
            for name, value in vars(record)["fields"].items()
            if value != ""
        }
        if self._as_json:
            head = {"time": time, "level": level, "node": self._node, "event": record.msg}
            return json.dumps(head | fields)
        pairs = "".join(f" {name}={_quoted(str(value))}" for name, value in fields.items())
        return f"{time} {level:<7} {self._node} {record.msg}{pairs}"


def _quoted(text: str) -> str:
    return text if re.fullmatch(r"[\w.:/-]+", text, re.ASCII) else json.dumps(text)


class _Bursts(logging.Filter):
    def __init__(self) -> None:
        super().__init__()
        self._seen: Final[dict[object, tuple[float, int]]] = {}
        """By event: (since when, how many)."""

    def filter(self, record: logging.LogRecord) -> bool:
        if record.levelno < logging.WARNING:
            return True
        since_s, count = self._seen.get(record.msg, (record.created, 0))
        if not 0 <= record.created - since_s < QUIET_S:
            if count > BURST:
                vars(record)["fields"]["not_logged"] = count - BURST
            since_s, count = record.created, 0
        self._seen[record.msg] = since_s, count + 1
        return count < BURST

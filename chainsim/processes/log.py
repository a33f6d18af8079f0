"""The log that ``chainsim node`` writes for operators: one line per event, with named fields.

Each kind of warning or error is limited to ten lines in ten seconds, and ``not_logged`` counts the
rest. Lines are also dropped if standard error is a full pipe.

- ``disk-full``: A write lacks space. The validator is silent until it succeeds.
- ``misbehaviour``: The validator has proof against another validator.
- ``halted``: The validator has stopped for good, as when its state differs from a quorum's.
- ``vote-log-outdated``: A peer has shown a vote that this validator signed but has forgotten.
- ``rules-unknown``: The next block needs rules that this release doesn't support.
- ``failed``: An error of the disk or the system has ended the process.
- ``view-change-started``: The validator has left its view or round.
- ``connection-refused``: The validator has closed a connection, for the given cause.
- ``client-outdated``: A party is refused, because its release could not read its results.
- ``clock-set``: The system clock has jumped.
- ``clocks-differ``: A peer's clock is further ahead than the protocol allows.
- ``disk-repaired``: A damaged file was truncated at the start.
- ``state-piece-refused``: A peer has sent a wrong piece of the state.
- ``settings-differ``: A setting in ``scenario.toml`` differs from a peer's.
- ``peers-unreadable``: ``peers.toml`` is invalid, so the previous observers stay.
- ``members-not-saved``: ``members.toml`` could not be updated.
- ``archive-gap``: The archive lacks blocks, which the validator fetches from its peers.
- ``blocks-repaired``: Blocks that an earlier release executed under old rules were corrected.
- ``result-corrected``: That repair has changed the result of a request.
- ``voting-resumed``: The validator votes again after that repair.
- ``started``: The validator listens on its addresses.
- ``stopped``: The validator has shut down cleanly.
- ``block``: A block was executed.
- ``state-fetched``: The ledger's state was fetched from peers.
- ``new-view-entered``: The validator takes part in a new view.
- ``epoch-entered``: A change of validators or settings is in force.
- ``peer-connected``: A peer was admitted.
- ``peer-disconnected``: A peer's connection has ended.
- ``peer-unreachable``: A peer can't be reached.
- ``observers-changed``: An edit of the observers in ``peers.toml`` was applied.
- ``disk-writable``: The disk has space again.
- ``archive-complete``: The archive has no gap any more.
"""

import datetime
import json
import logging
import re
import select
from functools import partial
from typing import Final, TextIO

BURST: Final = 10
"""Limit on warnings or errors per event name in ``QUIET_S``. Further ones are only counted, so that
unauthenticated peers can't fill the disk."""
QUIET_S: Final = 10
MAX_FIELD_LENGTH: Final = 400
"""Limit in characters, because some fields quote peer input."""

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
    handler = _Handler(stream)
    handler.setFormatter(_LineFormatter(node, as_json=as_json))
    handler.addFilter(_RateLimit())
    handler.addFilter(lambda _: _is_writable(stream))
    _LOGGER.handlers = [handler]
    _LOGGER.setLevel(level.upper())


def _is_writable(stream: TextIO) -> bool:
    """Whether a write would not block. A full pipe drops lines instead of stalling the node."""
    try:
        return bool(select.select((), (stream,), (), 0)[1])
    except OSError, ValueError:  # not a file of the system
        return True


class _Handler(logging.StreamHandler[TextIO]):
    def handleError(self, record: logging.LogRecord) -> None:  # noqa: N802
        """Drops a line that a full disk refuses; the default would log a traceback later."""


class _LineFormatter(logging.Formatter):
    def __init__(self, node: str, *, as_json: bool) -> None:
        super().__init__()
        self._node: Final = node
        self._as_json: Final = as_json

    def format(self, record: logging.LogRecord) -> str:
        moment = datetime.datetime.fromtimestamp(record.created, datetime.UTC)
        time = moment.isoformat(timespec="milliseconds").replace("+00:00", "Z")
        level = record.levelname.lower()
        fields = {
            name: value[:MAX_FIELD_LENGTH] if isinstance(value, str) else value
            for name, value in vars(record)["fields"].items()
            if value != ""
        }
        if self._as_json:
            head = {"time": time, "level": level, "node": self._node, "event": record.msg}
            return json.dumps(head | fields)
        pairs = "".join(f" {name}={_quote_if_needed(str(value))}" for name, value in fields.items())
        return f"{time} {level:<7} {self._node} {record.msg}{pairs}"


def _quote_if_needed(text: str) -> str:
    return text if re.fullmatch(r"[\w.:/-]+", text, re.ASCII) else json.dumps(text)


class _RateLimit(logging.Filter):
    """Passes ``BURST`` warnings or errors of each name per window of ``QUIET_S`` seconds. The first
    line of the next window says how many were dropped."""

    def __init__(self) -> None:
        super().__init__()
        self._seen: Final[dict[object, tuple[float, int]]] = {}
        """(window start, count) by event name."""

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

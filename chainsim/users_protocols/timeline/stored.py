"""Reads the timeline that a run has saved, in any released format."""

from __future__ import annotations

import gzip
import re
from pathlib import Path
from typing import Final

import msgspec

from chainsim.users_protocols.timeline.steps import NO_OP, Item, Timeline, tokens_in

_LABELS: Final = re.compile(r"(.*?)(?: term=(\d+))?(?: index=\d+)?(?: tokens=\[[^]]*])?", re.S)
_TIMER: Final = re.compile(r"name=(.*?)(?: after_us=(\d+))?", re.S)


def load(path: Path) -> Timeline:
    """The timeline in a file. Raises the errors of ``runs.replay.UNREADABLE``."""
    timeline = msgspec.json.decode(gzip.decompress(path.read_bytes()), type=Timeline)
    if timeline.format == 1:
        for step in timeline.steps:
            for item in step.items:
                _migrate(item)
                if item.what in ("decide", "snapshot"):
                    step.height = item.index
    return timeline


def _migrate(item: Item) -> None:
    """Upgrade an item from file format 1 by parsing its newer fields out of its ``text``."""
    item.tokens = tokens_in(item.text)
    if item.what in ("send", "receive") and (found := _LABELS.fullmatch(item.text)):
        item.text, item.term = found[1], int(found[2]) if found[2] else None
    elif item.what in ("timer", "cancel") and (found := _TIMER.fullmatch(item.text)):
        item.name, item.after_us = found[1], int(found[2] or 0)
    elif item.what == "elected":
        item.term = int(item.text.removeprefix("term="))
    elif item.what == "decide":
        token, _, item.digest = item.text.partition(" digest=")
        item.tokens = () if token == NO_OP else (token,)

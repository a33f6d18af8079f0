"""Reads a run's saved *timeline*, its list of events and effects at each node (see ``steps.py``).

The file is compressed JSON. In format 1, details such as a message's term were only part of each
item's display text, so ``load`` parses them into the fields that format 2 has.
"""

import gzip
import re
from pathlib import Path
from typing import Final

import msgspec

from chainsim.users_protocols.timeline.steps import NO_OP, Item, Timeline, tokens_in

# In format 1, the text of a message looks like "DATA term=3 index=7 tokens=[…]", and that of a
# timer like "name=election after_us=500".
_LABELS: Final = re.compile(r"(.*?)(?: term=(\d+))?(?: index=\d+)?(?: tokens=\[[^]]*])?", re.S)
_TIMER: Final = re.compile(r"name=(.*?)(?: after_us=(\d+))?", re.S)


def load(path: Path) -> Timeline:
    """Return the timeline in a file. A damaged file raises one of ``recorder.UNREADABLE``."""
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
    if item.what in ("send", "receive") and (match := _LABELS.fullmatch(item.text)):
        item.text = match[1]
        item.term = int(match[2]) if match[2] else None
    elif item.what in ("timer", "cancel") and (match := _TIMER.fullmatch(item.text)):
        item.name, item.after_us = match[1], int(match[2] or 0)
    elif item.what == "elected":
        item.term = int(item.text.removeprefix("term="))
    elif item.what == "decide":
        token, _, item.digest = item.text.partition(" digest=")
        item.tokens = () if token == NO_OP else (token,)

"""Recognises the scenario files that chainsim saved, and the older behaviours that they need.

chainsim saves a scenario in each run's folder, and for each *find*: a failing run that the search
``explore`` discovered. A later release must repeat such a run, so the loader adds the settings that
restore the behaviour of the release that saved it.
"""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import Any, Final

from scenarios.syntax.raw import tables

_UNORDERED_RELEASES: Final = ("0.1.0", "0.2.0", "0.3.0", "0.4.0")
"""The releases that sent each step without waiting for its prerequisites (``ordered = false``)."""
_KEPT_RELEASES: Final = {
    # Finds of 0.9.0 to 0.13.0 must still fail, and all of them do under the behaviour of 0.13.0.
    **dict.fromkeys(("0.9.0", "0.10.0", "0.11.0", "0.12.0", "0.13.0"), "0.13.0"),
    "0.14.0": "0.14.0",
    "0.15.0": "0.15.0",
    "0.17.0": "0.17.0",
}
"""The release that saved a file -> the release whose behaviour the file gets (``as_release``)."""
_COMMENTS: Final = re.compile(r"(?:\s*+#.*+)*+")
_HEADER: Final = re.compile(r"^# Violated \S+, version ([0-9.]+)\.\s*$", re.MULTILINE)
"""The comment with which ``explore --save-regressions`` begins a file."""
_IN_RUN_FOLDER: Final = ("scenario.toml", "smallest.toml")
_BRIEF_START: Final = re.compile(r'\s*schema = \d\nname = ".*"\nseed = \d+\n')
_RESOLVED_TABLES: Final = ("consensus", "network", "calendar", "genesis", "expect")


def looks_saved_by_chainsim(text: str) -> bool:
    """Whether a scenario's text looks as if chainsim wrote it, in full (``resolved_toml``) or
    briefly (``brief_toml``). Most saved files have no marker, so this is only a guess. Callers must
    not choose a setting's value by it alone."""
    comments = _COMMENTS.match(text)
    body = text[comments.end() :] if comments else text
    if comments and _HEADER.search(comments[0]):
        return True
    if _BRIEF_START.match(body) and re.search(r"(?m)^rules_version = \d+$", body):
        return True
    return states_defaults(body) and all(f"\n[{table}]\n" in body for table in _RESOLVED_TABLES)


def states_defaults(text: str) -> bool:
    """Whether a text has settings that users seldom write, but ``resolved_toml`` always does."""
    return "\ntags = " in text and "\nreorder = " in text


def with_release_header(text: str, release: str) -> str:
    """The text of a find, with the header that names the release that found it."""
    return f"# Violated checks, version {release}.\n{text}"


def repeats_finds_of(release: str) -> bool:
    """Whether this release can repeat the finds of ``release``, which holds from 0.9.0 on."""
    return re.match(r"0\.[0-8]\.", release) is None


def pin_release_behaviour(document: dict[str, Any], text: str, path: Path) -> None:
    """Add the settings with which a file runs as it did in the release that saved it. Its generated
    header names that release, or else its run folder does."""
    comments = _COMMENTS.match(text)
    header = comments and _HEADER.search(comments[0])
    release = header[1] if header else release_of_run(path)
    if release in _UNORDERED_RELEASES:
        document.setdefault("ordered", False)
    if kept := _KEPT_RELEASES.get(str(release)):
        document.setdefault("as_release", kept)
    # In 0.13.0, which introduced `admit`, a new validator joined without first catching up.
    if release == "0.13.0":
        for table in (document, *tables(document, "workload")):
            for step in tables(table, "steps"):
                if "admit" in step:
                    step.setdefault("at_once", True)


def release_of_run(path: Path) -> object:
    """The version in the summary of the run that a file belongs to; None if there is none."""
    if path.name not in _IN_RUN_FOLDER:
        return None
    try:
        summary = json.loads(path.with_name("summary.json").read_bytes())
    except (OSError, ValueError, RecursionError):
        return None
    return summary.get("version") if isinstance(summary, dict) and "digest" in summary else None

"""Recognises the scenario files that chainsim saved, and the older behaviours that they need.

chainsim saves a scenario in each run's folder, and for each *find*: a failing run that the search
``explore`` discovered. A later release should repeat such a run, so the loader adds the settings
that restore the behaviour of the release that saved it, or else warns.
"""

import json
import re
from pathlib import Path
from typing import Any, Final

from nodes.ledger.versions import LATEST_RULES
from scenarios.errors import quoted
from scenarios.syntax.raw import table_at, tables

_UNORDERED_RELEASES: Final = ("0.1.0", "0.2.0", "0.3.0", "0.4.0")
"""The releases that sent each step without waiting for its prerequisites (``ordered = false``)."""
_DIVERGED_RELEASES: Final = re.compile(r"0\.(9|1[0-57])\.")
"""The later releases whose finds may not repeat. They chose other cash accounts, timed changes of
validators differently, or failed a variant of a protocol for a harmless omission."""
_DISKLESS_TWIN_RELEASES: Final = re.compile(r"0\.(1?[0-9]|20)\.")
"""The releases up to 0.20.0, in which a twin (a validator's second copy) had no disk unless it was
``named``, and the messages of all runs with twins were timed differently."""
_EVEN_RELEASES: Final = re.compile(r"0\.1?[0-9]\.")
"""The releases up to 0.19.0, in which a load arrived evenly unless it stated ``arrivals``."""
STEADY_KINDS: Final = ("requests", "transfers", "dvp", "trades")
"""The kinds of workload that had a ``rate`` in those releases."""
_MAY_NOT_REPEAT: Final = (
    "so a failure that it showed may not repeat; confirm that it still fails with the flawed code"
)
_COMMENTS: Final = re.compile(r"(?:\s*+#.*+)*+")
_HEADER: Final = re.compile(r"^# Violated \S+, version ([0-9.]+)\.\s*$", re.MULTILINE)
"""The comment with which ``explore --save-regressions`` begins a file."""
COPY_HEADER: Final = "# A copy of a shipped scenario, for you to edit.\n"
"""The comment that tells such a copy from the record of a run, which has the same layout."""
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


def repeats_finds_of(release: str, *, has_twins: bool) -> bool:
    """Whether a find of ``release`` still fails in this release, as long as its bug remains."""
    return not (re.match(r"0\.[0-8]\.", release) or _has_diverged(release, has_twins=has_twins))


def _has_diverged(release: str, *, has_twins: bool) -> bool:
    if has_twins and _DISKLESS_TWIN_RELEASES.match(release):
        return True
    return bool(_DIVERGED_RELEASES.match(release))


def names_release(text: str, path: Path) -> bool:
    """Whether a file's generated header, or else its run folder, says which release saved it."""
    comments = _COMMENTS.match(text)
    return bool((comments and _HEADER.search(comments[0])) or summary_of_run(path))


def migrate_saved_file(document: dict[str, Any], text: str, path: Path) -> list[str]:
    """Add the settings with which a file ran in the release that saved it. Its generated header
    names that release, or else its run folder does. Returns a warning if no setting can restore
    that release's behaviour."""
    comments = _COMMENTS.match(text)
    header = comments and _HEADER.search(comments[0])
    summary = summary_of_run(path)
    release = header[1] if header else str(summary.get("version"))
    if release in _UNORDERED_RELEASES:
        document.setdefault("ordered", False)
    if _EVEN_RELEASES.match(release):
        for load in tables(document, "workload"):
            if load.get("kind") in STEADY_KINDS:
                load.setdefault("arrivals", "even")
    # In 0.13.0, which introduced `admit`, a new validator joined without first catching up.
    if release == "0.13.0":
        for table in (document, *tables(document, "workload")):
            for step in tables(table, "steps"):
                if "admit" in step:
                    step.setdefault("at_once", True)
    # Up to 0.18.0, a find omitted this setting because it was the default. Later ones state it.
    has_script = any(load.get("kind") == "script" for load in tables(document, "workload"))
    if has_script and (header or summary) and isinstance(document.setdefault("expect", {}), dict):
        document["expect"].setdefault("refusals", "report")
    # Under schema 6, a run got the latest rules of its release.
    version, genesis = summary.get("rules_version", LATEST_RULES), document.get("genesis")
    if document.get("schema") == 6 and version != LATEST_RULES and isinstance(genesis, dict):
        genesis.setdefault("rules_version", version)
    # Up to 0.18.0, a change by hand moved expectations to a table in which they failed no run.
    expect = table_at(document, "expect")
    if expect.pop("set_aside", None) is not None:
        expect["changed_by_hand"] = True
        advisory = table_at(expect, "advisory")
        expect.pop("advisory", None)
        if allowed := allowed_refusals(advisory):
            expect["receipts"] = [*tables(expect, "receipts"), *allowed]
        if advisory.get("refusals") == "ignore":
            expect["refusals"] = "ignore"
    if stated := document.pop("as_release", None):
        return [f"as_release = {quoted(str(stated))} has no effect, {_MAY_NOT_REPEAT}"]
    has_twins = any(fault.get("behaviour") == "twins" for fault in tables(document, "faults"))
    if _has_diverged(release, has_twins=has_twins) and (header or _has_violation(summary)):
        return [f"release {release} saved this file and ran it differently, {_MAY_NOT_REPEAT}"]
    return []


def allowed_refusals(expect: dict[str, Any]) -> list[dict[str, Any]]:
    """Entries of ``receipts`` that allow any number of the refusals that ``expect`` names. They
    replace dropped entries, without which those refusals would fail the run as unexpected."""
    return [
        {key: entry[key] for key in ("tx", "code", "sender") if key in entry} | {"min": 0}
        for entry in tables(expect, "receipts")
        if entry.get("code", "OK") != "OK" and 0 not in (entry.get("count"), entry.get("max"))
    ]


def _has_violation(summary: dict[str, Any]) -> bool:
    return any(check.get("ok") is False for check in tables(summary, "checks"))


def summary_of_run(path: Path) -> dict[str, Any]:
    """The ``summary.json`` of the run that a file belongs to; empty if there is none."""
    if path.name not in _IN_RUN_FOLDER:
        return {}
    try:
        summary = json.loads(path.with_name("summary.json").read_bytes())
    except OSError, ValueError, RecursionError:
        return {}
    return summary if isinstance(summary, dict) and "digest" in summary else {}

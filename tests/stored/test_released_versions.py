"""The pages call exactly those rules versions and schemas released that a release has."""

import json
import re
import tarfile

from chainsim import __version__
from nodes.ledger.versions import LATEST_RULES
from scenarios.tables.meanings import SCHEMAS
from tests.stored.releases import RELEASES, RULES_VERSIONS, STORED

ROOT = STORED.parents[1]
LAST_RELEASE = RELEASES[-1]


def stated_numbers(page: str, sentence: str) -> list[int]:
    """The numbers that the groups of the pattern ``sentence`` match, wherever its lines break."""
    text = " ".join((ROOT / page).read_text("utf-8").split())
    match = re.search(sentence, text)
    assert match, f"{page} lacks the sentence {sentence!r}"
    return [int(number) for number in match.groups()]


def released_rules_version() -> int:
    """The latest released rules. A release's samples are stored only when the next one begins, so
    this version counts as released once the changelog gives it a date."""
    changelog = (ROOT / "CHANGELOG.md").read_text("utf-8")
    if f"\n## {__version__} - " in changelog:
        return LATEST_RULES
    return RULES_VERSIONS[LAST_RELEASE]


def test_the_last_stored_release_is_the_one_before_this_version() -> None:
    """Without this, a new version could begin while the other tests look at an older release."""
    released = json.loads((STORED / LAST_RELEASE / "bench.json").read_bytes())["chainsim"]
    major, minor, _ = map(int, released.split("."))
    assert __version__.startswith((f"{major}.{minor + 1}.", f"{major + 1}.0."))


def test_the_pages_close_every_released_rules_version_and_open_the_next() -> None:
    released = released_rules_version()
    sentence = r"1 to (\d+) are released, so changes go into version (\d+)"
    assert stated_numbers("CONTRIBUTING.md", sentence) == [released, released + 1]
    assert stated_numbers("nodes/ledger/README.md", r"1 to (\d+) are released") == [released]
    assert LATEST_RULES - RULES_VERSIONS[LAST_RELEASE] in (0, 1)


def test_contributing_closes_every_schema_of_a_released_scenario() -> None:
    with tarfile.open(STORED / LAST_RELEASE / "scenarios.tar.xz") as archive:
        text = b"\n".join(archive.extractfile(it).read() for it in archive if it.isfile())
    released = max(int(schema) for schema in re.findall(rb"^schema = (\d+)", text, re.MULTILINE))
    assert stated_numbers("CONTRIBUTING.md", r"schemas 1 to (\d+) must keep") == [released]
    assert SCHEMAS[-1] in (released, released + 1)

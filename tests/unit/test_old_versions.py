"""Tests run under the latest schema and ledger rules, unless their file says why they can't."""

import re

import pytest

from nodes.ledger.versions import LATEST_RULES
from scenarios.tables.meanings import LATEST_SCHEMA
from tests.sources import ROOT

TESTS = ROOT / "tests"
LATEST = {"schema": LATEST_SCHEMA, "rules_version": LATEST_RULES}
# A key of TOML, JSON or a dict, an override or a keyword argument, with a number as its value.
STATED = re.compile(r"""(schema|rules_version)[\\"'\]]* ?[=:] ?(?:RULES_V)?(\d+)\b""")
REASON = re.compile(r"^ *# Old version: \w+ \w+", re.MULTILINE)


def unexplained_versions(text: str) -> list[str]:
    """The older versions that a file states, unless one of its comments gives a reason."""
    old = [match[0] for match in STATED.finditer(text) if int(match[2]) < LATEST[match[1]]]
    return [] if not old or REASON.search(text) else old


@pytest.mark.parametrize(
    "form", ["schema = %d", '{"schema": %d}', "genesis.rules_version=%d", "rules_version=RULES_V%d"]
)
def test_only_an_older_version_needs_a_reason(form: str) -> None:
    assert unexplained_versions(form % 5)
    assert not unexplained_versions(form % max(LATEST.values()))
    assert not unexplained_versions(f"# Old version: its migration is tested.\n{form % 5}")


def test_every_file_that_states_an_older_version_says_why() -> None:
    unexplained = {}
    for path in (*TESTS.rglob("*.py"), *TESTS.rglob("*.toml")):
        if path.is_relative_to(TESTS / "stored"):  # Earlier releases are its whole subject.
            continue
        text = path.read_text("utf-8", errors="replace")  # A wrong scenario may not be UTF-8.
        if versions := unexplained_versions(text):
            unexplained[path.relative_to(ROOT).as_posix()] = versions[0]
    listed = "\n".join(f"{path}: {version}" for path, version in sorted(unexplained.items()))
    assert not listed, f"Use the latest version, or add `# Old version: REASON`:\n{listed}"

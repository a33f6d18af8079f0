"""The page of PBFT's rules is complete: each has a section, code that exists, and tests."""

import re
from functools import cache
from pathlib import Path

import pytest

from tests.sources import ROOT

PAGE = ROOT / "consensus" / "pbft" / "README.md"
RULES = range(1, 35)

RULE = re.compile(r"^\*\*Rule (\d+)\.\*\* (.*?)^\*Code: (.*?)\*$", re.MULTILINE | re.DOTALL)
TEST = re.compile(r"^\s*(?:async )?def test_rule_(\d\d)_\w+", re.MULTILINE)


def code() -> list[tuple[int, str]]:
    """Each rule, in order, with where the page says that it is implemented."""
    return [(int(rule), where) for rule, _, where in RULE.findall(PAGE.read_text(encoding="utf-8"))]


@cache
def named_after_rules() -> dict[int, list[Path]]:
    found: dict[int, list[Path]] = {}
    for path in sorted((ROOT / "tests").rglob("test_*.py")):
        for rule in TEST.findall(path.read_text(encoding="utf-8")):
            found.setdefault(int(rule), []).append(path)
    return found


def test_pbft_readme_lists_every_rule_once_and_in_order() -> None:
    assert [rule for rule, _ in code()] == list(RULES)


@pytest.mark.parametrize("rule", RULES)
def test_every_pbft_rule_has_a_test_named_after_it(rule: int) -> None:
    assert named_after_rules().get(rule)


@pytest.mark.parametrize("rule", RULES)
def test_source_files_cited_by_a_pbft_rule_exist(rule: int) -> None:
    names = re.findall(r"`([a-z_/]+\.py)`", dict(code())[rule])
    assert names
    for name in names:
        folders = ("", "consensus", "consensus/common", "consensus/pbft")
        assert any((ROOT / folder / name).is_file() for folder in folders), name

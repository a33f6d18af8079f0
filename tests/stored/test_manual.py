"""A program that follows the last release's manual finds every name that it uses."""

import re
from collections.abc import Iterable

import pytest

from tests.sources import ROOT
from tests.stored.contract import MODULES, Name, listed_names, other_names
from tests.stored.manual import OUTPUT, pinned
from tests.stored.outputs import fields

INTENDED_BREAKS: dict[str, str] = {}
"""For each break, its name in ``CHANGELOG.md`` and a pattern for the start of what it removes."""

PINNED = pinned()
OUTPUTS = sorted({name.owner for name in PINNED if name.owner.startswith(OUTPUT)})


def unintended(lost: Iterable[Name]) -> list[str]:
    patterns = INTENDED_BREAKS.values()
    return sorted(str(name) for name in lost if not any(re.match(it, str(name)) for it in patterns))


@pytest.fixture(scope="module")
def current() -> set[Name]:
    return {*listed_names(), *other_names()}


@pytest.mark.slow
def test_commands_fields_and_signatures_of_the_released_manual_exist(current: set[Name]) -> None:
    released = {name for name in PINNED if name.owner not in OUTPUTS}
    assert {Name("command run", "--seed"), Name("chainsim.run()", "settings@1")} <= released
    assert unintended(released - current) == []


@pytest.mark.slow
@pytest.mark.usefixtures("shared_runs")
@pytest.mark.parametrize("output", OUTPUTS)
def test_json_csv_and_results_keep_the_fields_of_the_released_manual(chainsim, output: str) -> None:
    present = {Name(output, field) for field in fields(chainsim, output.removeprefix(OUTPUT))}
    assert unintended({name for name in PINNED if name.owner == output} - present) == []


def test_each_intended_break_concerns_the_pin_and_is_in_the_newest_changelog() -> None:
    newest_section = (ROOT / "CHANGELOG.md").read_text("utf-8").split("\n## ")[1]
    for title, pattern in INTENDED_BREAKS.items():
        assert any(re.match(pattern, str(name)) for name in PINNED), title
        assert title in newest_section


@pytest.mark.slow
def test_the_public_api_page_shows_only_public_names(current: set[Name]) -> None:
    shown = {Name(module, name) for module, main_names in MODULES.items() for name in main_names}
    assert Name("chainsim", "run") in shown
    assert sorted(shown - current) == []

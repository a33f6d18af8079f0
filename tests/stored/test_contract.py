"""Programs written against an earlier release find every name that they use."""

from __future__ import annotations

import json
import shutil
from pathlib import Path
from pkgutil import resolve_name

import pytest

from tests.stored.contract import MODULES, names
from tests.stored.outputs import fields, json_keys
from tests.stored.releases import STORED, releases_with

pytestmark = pytest.mark.usefixtures("shared_runs")

OUTPUTS = [
    json.loads((STORED / release / "outputs.json").read_bytes())
    for release in releases_with("outputs.json")
]
STRESS_TESTS = {
    "4401baa": "failed-beside.toml --set duration=2027-03-01T12:30 --vary faults[0].node=dealer-a "
    "--vary faults[0].at=2027-03-01T10:00..2027-03-01T11:00/6h",
    "54a7b17": "screened-day.toml --screen --vary faults[0].node=every:party "
    "--vary faults[0].at=2027-03-01T10:00..2027-03-01T15:00/5h",
}
"""Arguments of ``run`` that repeat enough of each stored ``--vary`` to give all its fields."""
LAST_DOCUMENTED = "4401baa"
"""The last release in which a mention on any page or in an example made a name public."""
HOMONYMS = {"chainsim.results.obligations.batch:EXPIRED"}
"""Listed by mistake: the page meant a payment's status in ``chainsim submit``."""


def resolves(name: str) -> bool:
    """Whether ``module`` or ``module:attribute`` can be imported."""
    try:
        resolve_name(name if ":" in name else f"{name}:")
    except (ImportError, AttributeError):
        return False
    return True


@pytest.mark.slow
def test_released_commands_fields_and_signatures_still_exist(release: Path) -> None:
    released = (release / "names.txt").read_text("utf-8").splitlines()
    assert len(released) > 1000
    assert sorted(set(released) - set(names())) == []


@pytest.mark.slow
def test_public_api_page_shows_only_public_names() -> None:
    shown = {f"{module}.{name}" for module, main_names in MODULES.items() for name in main_names}
    assert "chainsim.run" in shown
    assert sorted(shown - set(names())) == []


@pytest.mark.slow
@pytest.mark.parametrize("commit", releases_with("documented.txt"))
def test_names_in_released_docs_and_examples_import_at_their_old_paths(commit: str) -> None:
    released = (STORED / commit / "documented.txt").read_text("utf-8").split()
    missing = [name for name in released if name not in HOMONYMS and not resolves(name)]
    assert not missing, " ".join(missing)


@pytest.mark.slow
def test_dotted_names_in_the_manuals_of_the_two_latest_releases_still_resolve() -> None:
    """The file lists those of 0.16.0 and 0.17.0 that their own release could resolve."""
    released = (STORED / "dotted_names.txt").read_text("utf-8").split()
    assert len(released) > 50
    for name in released:
        resolve_name(name)


def test_later_releases_add_public_names_only_through_the_public_api_page() -> None:
    assert releases_with("documented.txt")[-1] == LAST_DOCUMENTED


@pytest.mark.slow
@pytest.mark.parametrize("command", sorted({command for each in OUTPUTS for command in each}))
def test_json_csv_and_api_results_keep_their_released_fields(chainsim, command: str) -> None:
    released = {field for each in OUTPUTS for field in each.get(command, "").split()}
    assert sorted(released - set(fields(chainsim, command))) == []


def stress_test(chainsim, commit: str, form: str) -> tuple[str, str]:
    """The released and the current output of a stored stress test, as "csv" or "json"."""
    folder = STORED / commit / "stress-test"
    scenario, *options = STRESS_TESTS[commit].split()
    shutil.copy(folder / scenario, ".")
    done = chainsim("run", scenario, *options, "--jobs", "1", f"--{form}")
    assert done.stdout, done.stderr
    return (folder / f"runs.{form}").read_text("utf-8"), done.stdout


@pytest.mark.slow
@pytest.mark.parametrize("commit", STRESS_TESTS)
def test_a_stress_test_keeps_its_released_csv_columns(chainsim, commit: str) -> None:
    tables = stress_test(chainsim, commit, "csv")
    released, current = (table.splitlines()[0].split(",") for table in tables)
    assert [column for column in current if column in released] == released


@pytest.mark.slow
@pytest.mark.parametrize("commit", STRESS_TESTS)
def test_a_stress_test_keeps_its_released_json_fields(chainsim, commit: str) -> None:
    outputs = stress_test(chainsim, commit, "json")
    released, current = (set(json_keys(json.loads(output))) for output in outputs)
    assert sorted(released - current) == []

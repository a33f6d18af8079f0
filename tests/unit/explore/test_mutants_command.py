"""The command ``python -m tools.campaigns``."""

import json
from functools import partial
from pathlib import Path

import pytest

from tests.unit.cli.conftest import Chainsim
from tools.campaigns import campaign as hunting
from tools.campaigns.command import command
from tools.program import run_program

BOTH = ("--strategy", "random", "--strategy", "swarm")


@pytest.fixture
def mutants(chainsim: Chainsim) -> Chainsim:
    return partial(chainsim, main=partial(run_program, command))


@pytest.mark.acceptance
def test_mutants_json_has_a_row_per_mutant_and_a_cell_per_strategy(mutants: Chainsim) -> None:
    done = mutants("--only", "23,32", "--seeds", "4", *BOTH, "--json")
    assert done.returncode == 0, done.stderr
    rows = json.loads(done.stdout)["mutants"]
    assert [row["base"] for row in rows] == ["explore-base", "explore-money"]
    for row in rows:
        assert [hunt["strategy"] for hunt in row["hunts"]] == ["random", "swarm"]
        assert [cell["strategy"] for cell in row["cells"]] == ["random", "swarm"]
        assert any(hunt["seed"] is not None for hunt in row["hunts"])
        assert row["shrunk"] == ""


@pytest.mark.slow
def test_an_inapplicable_mutant_is_listed_with_its_reason(mutants: Chainsim) -> None:
    done = mutants("--module", "tests.unit.explore.unplantable", "--json")
    assert done.returncode == 0, done.stderr
    [row] = json.loads(done.stdout)["mutants"]
    assert (row["applicable"], row["hunts"]) == (False, [])
    assert row["note"] == "nothing to break yet"


@pytest.mark.slow
def test_a_surviving_mutant_exits_1(mutants: Chainsim) -> None:
    asked = ("--only", "30", "--seeds", "1", "--strategy", "random")
    done = mutants(*asked, COLUMNS="200")
    assert done.returncode == 1
    assert "not found" in done.stdout
    assert "0 of 1 found" in done.stdout


@pytest.mark.slow
def test_an_unknown_mutant_or_module_gives_an_explanatory_error(mutants: Chainsim) -> None:
    assert "run from the root" in mutants("--module", "no_tests.mutants").stderr
    assert 'no mutant "99"' in mutants("--only", "99").stderr


@pytest.mark.acceptance
def test_a_full_campaign_resumes_and_its_saved_table_prints_identically(
    mutants: Chainsim, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The second call asks for one more sweep: the first two come from the journal."""
    monkeypatch.setattr(hunting, "shrunk", partial(hunting.shrunk, limit_s=0.5))
    asked = ("--full", "--only", "23", "--seeds", "40", "--strategy", "swarm")
    first = mutants(*asked, "--sweeps", "2", "--save", "table.json", COLUMNS="200")
    assert first.returncode == 0, first.stderr
    assert "2 independent sweeps of at most 40 seeds" in first.stdout
    assert "(1 in " in first.stdout
    assert " → " in first.stdout
    again = mutants(*asked, "--sweeps", "3", "--json")
    assert again.stderr.count("23 fsync skipped: swarm ") == 1
    (row,) = json.loads(again.stdout)["mutants"]
    assert [hunt["sweep"] for hunt in row["hunts"]] == [0, 1, 2]
    assert [hunt["first"] for hunt in row["hunts"]] == [0, 40, 80]
    saved = mutants("--from", "table.json", COLUMNS="200")
    assert saved.stdout == first.stdout
    fresh = mutants(*asked, "--sweeps", "1", "--fresh")
    assert fresh.stderr.count("23 fsync skipped: swarm ") == 1


@pytest.mark.slow
def test_a_mutant_survives_if_its_detecting_checks_are_disabled(mutants: Chainsim) -> None:
    asked = ("--only", "21", "--seeds", "40")
    assert mutants(*asked, "--save", "table.json").returncode == 0
    seen_by = "liveness,specification"
    blind = mutants("--from", "table.json", "--without", seen_by, COLUMNS="200")
    assert blind.returncode == 1
    assert "0 of 1 found" in blind.stdout
    other = mutants("--from", "table.json", "--without", "agreement")
    assert other.returncode == 0


@pytest.mark.slow
@pytest.mark.parametrize(
    ("arguments", "says"),
    [
        (("--without", "livenes"), 'there is no "livenes"; did you mean "liveness"'),
        (("--from", "not-json.txt"), "isn't a table of mutants"),
        (("--from", "nothing.json"), "does not exist"),
        (
            (
                "--save",
                "no/such/folder/table.json",
                "--only",
                "2",
                "--seeds",
                "1",
                "--strategy",
                "random",
            ),
            "can't write",
        ),
        (("--seeds", "0"), "holds no seeds"),
    ],
)
def test_invalid_mutants_options_exit_2_with_a_message(
    mutants: Chainsim, arguments: tuple[str, ...], says: str
) -> None:
    Path("not-json.txt").write_text("hello")
    done = mutants(*arguments)
    assert done.returncode == 2
    assert says in " ".join(done.stderr.split())
    assert "Traceback" not in done.stderr

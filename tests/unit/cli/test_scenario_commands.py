"""Scenario commands that run nothing: list, show, validate, schema and new."""

import json
import re
from pathlib import Path

import pytest
from click.testing import CliRunner

from chainsim.cli.group import cli
from chainsim.results.figures.validators.coalitions import Coalition, smallest, to_fork, to_halt
from scenarios import loader
from tests.unit.cli.conftest import Chainsim
from tests.unit.cli.printed import invoke


@pytest.mark.slow
def test_new_writes_a_valid_scenario_and_never_overwrites(tmp_path: Path) -> None:
    path = tmp_path / "try-this.toml"
    assert invoke("new", str(path))[0] == 0
    assert loader.load(str(path)).name == "try-this"
    written = path.read_text()
    code, text = invoke("new", str(path))
    assert (code, path.read_text()) == (2, written)
    assert "exists already" in " ".join(text.replace("│", " ").split())


def test_new_derives_a_valid_name_from_any_file(tmp_path: Path) -> None:
    assert invoke("new", str(tmp_path / "My Market"))[0] == 0
    assert loader.load(str(tmp_path / "My Market.toml")).name == "my-market"


def test_new_rejects_a_path_in_a_missing_folder(tmp_path: Path) -> None:
    code, text = invoke("new", str(tmp_path / "there" / "mine"))
    assert code == 2
    assert "can't write" in text
    assert list(tmp_path.iterdir()) == []


@pytest.mark.slow
def test_validate_lists_every_error_of_every_file(tmp_path: Path) -> None:
    good, bad = tmp_path / "good.toml", tmp_path / "bad.toml"
    invoke("new", str(good))
    bad.write_text('schema = 6\nname = "bad"\nsped = 3\nvalidators = "many"\n')
    code, text = invoke("validate", str(bad), str(good))
    assert code == 2
    assert f"{good}: good is a valid scenario" in text
    for path in ("sped: unknown field", "validators: expected", "duration: missing"):
        assert path in text
    assert invoke("validate", str(good)) == (0, f"{good}: good is a valid scenario\n")


@pytest.mark.slow
def test_schema_command_prints_the_scenario_json_schema() -> None:
    code, text = invoke("schema")
    assert code == 0
    assert "validators" in json.dumps(json.loads(text))


@pytest.mark.slow
def test_show_prints_validators_coalitions_and_timeline(tmp_path: Path) -> None:
    path = tmp_path / "a.toml"
    invoke("new", str(path))
    fault = '{ kind = "crash", node = "primary", at = "30s", for = "10s" }'
    no_business = ("--set", "workload=[]", "--set", "steps=[]")
    code, text = invoke("show", str(path), "--set", f"faults=[{fault}]", *no_business)
    assert code == 0
    assert "7 validators, quorum 5, 2 may be Byzantine" in text
    assert "halt: silence of 3" in text
    (crash,) = [line for line in text.splitlines() if line.strip().startswith("crash")]
    bar = crash.split()[1]
    assert bar.index("█") / len(bar) == pytest.approx(30 / (40 * 9 / 8), abs=0.05)


@pytest.mark.slow
def test_show_toml_output_loads_as_an_equal_scenario(tmp_path: Path) -> None:
    path = tmp_path / "a.toml"
    invoke("new", str(path))
    code, text = invoke("show", str(path), "--toml", "--set", "seed=9")
    assert code == 0
    assert loader.load_text(text) == loader.load(str(path), ["seed=9"])


@pytest.mark.slow
def test_list_json_has_all_shipped_scenarios_introductory_first() -> None:
    code, text = invoke("list", "--json")
    assert code == 0
    names = [row["name"] for row in json.loads(text)]
    assert sorted(names) == list(loader.shipped())
    assert names[:3] == ["quick", "sandbox", "sovereign-day"]  # what a newcomer should see first
    bases = ["explore-base", "explore-money", "explore-twins"]
    assert [name for name in names if name in bases] == bases
    assert names.index(bases[0]) > len(names) - 6, "explore bases come last"


@pytest.mark.parametrize(("n", "halt", "fork"), [(4, 2, 2), (5, 2, 3), (6, 3, 2), (7, 3, 3)])
def test_coalition_sizes_to_halt_and_fork_follow_the_committee_size(
    n: int, halt: int, fork: int
) -> None:
    assert (to_halt(n), to_fork(n)) == (halt, fork)


def test_smallest_coalitions_contain_no_redundant_role() -> None:
    roles = ["ministry", "central-bank", "exchange", "exchange", "exchange", "bank", "bank"]
    assert smallest(roles, 3) == (
        Coalition(("exchange",), 3),
        Coalition(("bank", "central-bank"), 3),
        Coalition(("bank", "ministry"), 3),
    )
    assert smallest(roles, 8) == ()


@pytest.mark.slow
def test_validate_and_varied_runs_give_a_scenarios_warning_once(chainsim) -> None:
    settings = ("--set", "consensus.request_timeout=100ms", "--set", "workload[0].rate=2/s")
    # The runs fail, because quick expects more transfers than this load has.
    for command, code in ((("validate",), 0), (("run", "--vary", "seed=1,2", "--jobs", "1"), 1)):
        done = chainsim(*command, "quick", "--set", "consensus.signatures=fast", *settings)
        assert done.returncode == code, done.stderr
        assert done.stderr.count("validators may replace a healthy leader") == 1


def test_show_writes_toml_as_utf_8_in_any_locale() -> None:
    arguments = ["show", "quick", "--toml", "--set", "title=Crédit Łódź"]
    result = CliRunner(charset="cp1252").invoke(cli, arguments)
    assert "Crédit Łódź".encode() in result.stdout_bytes


# Old version: the migration is what is printed.
def test_validate_prints_the_settings_of_the_migration(chainsim, tmp_path):
    (old := tmp_path / "old.toml").write_text('schema = 2\nduration = "30s"')
    assert chainsim("validate", str(old)).stdout.splitlines()[1:] == [
        "  An older schema implies these settings; state them to keep them under 6:",
        '    calendar.day = "20s"',
        "    ends_with_work = true",
        "    genesis.rules_version = 4",
    ]
    assert len(chainsim("validate", "programme").stdout.splitlines()) == 1


def test_slip_in_an_edited_copy_of_a_shipped_scenario_is_refused(
    chainsim: Chainsim, tmp_path: Path
) -> None:
    copy = chainsim("show", "programme", "--toml").stdout
    edited = re.sub(r"(?m)^coupon = .*", "coupon = 0.05", copy, count=1)
    (tmp_path / "copy.toml").write_text(edited, encoding="utf-8")
    done = chainsim("validate", "copy.toml")
    assert (done.returncode, '"0.05%"' in done.stderr) == (2, True)

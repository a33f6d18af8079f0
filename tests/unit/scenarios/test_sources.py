"""Finding, decoding and parsing a scenario file."""

from pathlib import Path

import pytest

from scenarios.loader import ScenarioErrors, load, load_text, resolved_toml
from scenarios.loading.reading.sources import MAX_BYTES
from tests.unit.scenarios.files.sovereign_market import BASE


def test_unreadable_scenario_path_is_reported(tmp_path: Path) -> None:
    with pytest.raises(ScenarioErrors, match="can't read the file: No such file"):
        load(str(tmp_path / "nothing.toml"))
    with pytest.raises(ScenarioErrors, match="can't read the file: Is a directory"):
        load(f"{tmp_path}/")
    with pytest.raises(ScenarioErrors, match="can't read the file"):
        load("a\0b.toml")


@pytest.mark.parametrize("argument", ["r", "./r", "r/"])
def test_run_folder_is_refused_with_the_path_of_its_scenario(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, argument: str
) -> None:
    monkeypatch.chdir(tmp_path)
    for name in ("r", "quick"):
        Path(name).mkdir()
        Path(name, "scenario.toml").touch()
    with pytest.raises(ScenarioErrors, match=r"give its scenario instead: r.scenario\.toml"):
        load(argument)
    assert load("quick").name == "quick"  # A folder doesn't hide a shipped scenario.


def test_unknown_shipped_name_is_reported_with_a_suggestion() -> None:
    with pytest.raises(ScenarioErrors, match='called "quik"; did you mean "quick"'):
        load("quik")
    with pytest.raises(ScenarioErrors, match="no shipped scenario"):
        load("")


@pytest.mark.slow
def test_oversized_scenario_file_is_refused(tmp_path: Path) -> None:
    file = tmp_path / "large.toml"
    file.write_bytes(b"#" * (MAX_BYTES + 1))
    with pytest.raises(ScenarioErrors, match="too large for a scenario"):
        load(str(file))


@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-le", "utf-16-be", "utf-32", "utf-8-sig"])
def test_scenario_loads_from_utf16_utf32_and_utf8_with_bom(tmp_path: Path, encoding: str) -> None:
    text = BASE.replace("\nname", '\ntitle = "Zürich"\nname')
    (tmp_path / "own.toml").write_bytes(text.encode(encoding))
    assert load(str(tmp_path / "own.toml")) == load_text(text)
    assert load(str(tmp_path / "own.toml")).title == "Zürich"


def test_undecodable_scenario_file_is_reported(tmp_path: Path) -> None:
    (tmp_path / "own.toml").write_bytes(BASE.encode("utf-16") + b"\0")
    with pytest.raises(ScenarioErrors, match="not UTF-16 text; save the scenario as UTF-8"):
        load(str(tmp_path / "own.toml"))


def test_the_size_limit_covers_an_endless_base_and_is_higher_for_saved_files(tmp_path, monkeypatch):
    file = tmp_path / "large.toml"
    file.write_text(resolved_toml(load("quick")) + "#" * 5_000)
    monkeypatch.setattr(
        "scenarios.loading.reading.sources.MAX_BYTES", file.read_text().index("[genesis]")
    )
    assert load(str(file)).name == "quick"
    monkeypatch.setattr("scenarios.loading.reading.sources.MAX_SAVED_BYTES", 5_000)
    with pytest.raises(ScenarioErrors, match="at most 5,000 bytes"):
        load(str(file))
    file.write_text('extends = "/dev/zero"')
    with pytest.raises(ScenarioErrors, match="/dev/zero: the file is too large"):
        load(str(file))

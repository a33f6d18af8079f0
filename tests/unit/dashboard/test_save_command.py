"""The command ``save FILE`` of the ``:`` prompt."""

from pathlib import Path

import pytest

from chainsim.dashboard.app import App
from scenarios.loader import load
from tests.unit.dashboard.support import finish, live, press, screen, until, unwatched


def after(command: str, folder: Path) -> App:
    app = App(live(), 1_000, folder=folder)
    until(app.run, 500_000)
    press(app, "c", ":", *command, "enter")
    return app


@pytest.mark.parametrize(
    ("command", "name"),
    [
        ("save mine.toml", "mine.toml"),
        ("w Mine", "Mine"),
        ("save my crash.toml", "my crash.toml"),
        ('save "a;b.toml"', "a;b.toml"),
    ],
)
def test_file_has_the_typed_name_and_repeats_the_run(command, name, tmp_path) -> None:
    app = after(command, tmp_path)
    assert [path.name for path in tmp_path.iterdir()] == [name]
    assert unwatched(load(str(tmp_path / name))).digest == finish(app.run).digest


def test_existing_file_is_kept_and_the_prompt_stays_open(tmp_path) -> None:
    (tmp_path / "mine.toml").write_text("my work", "utf-8")
    text = screen(after("save mine.toml", tmp_path), 200, 60)
    assert (tmp_path / "mine.toml").read_text("utf-8") == "my work"
    assert "exists; choose another name" in text
    assert ": save mine.toml" in text


@pytest.mark.parametrize("name", ["missing/mine.toml", '""', "."])
def test_name_that_cannot_be_a_new_file_is_refused(name, tmp_path) -> None:
    assert "wrote" not in screen(after(f"save {name}", tmp_path), 200, 60)
    assert not list(tmp_path.iterdir())

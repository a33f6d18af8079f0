"""A file may leave out its name and validators."""

from pathlib import Path

import pytest

from tests.options import load, load_text


def saved(folder: Path, name: str, text: str) -> str:
    (folder / name).write_text(text, encoding="utf-8")
    return str(folder / name)


@pytest.mark.parametrize(
    ("file", "name"),
    [
        ("tiny.toml", "tiny"),
        ("Café_Test (2).toml", "cafe-test-2"),
        ("試験.toml", "scenario"),
        (f"{'a' * 63} b.toml", "a" * 63),
    ],
)
def test_a_file_without_name_is_named_after_the_file(tmp_path: Path, file: str, name: str) -> None:
    assert load(saved(tmp_path, file, 'duration = "1s"')).name == name


def test_a_variants_file_inherits_no_name(tmp_path: Path) -> None:
    saved(tmp_path, "named.toml", 'name = "stated"\nduration = "1s"')
    saved(tmp_path, "unnamed.toml", 'duration = "1s"')
    bases = ("named.toml", "quick", "unnamed.toml")
    variants = [load(saved(tmp_path, "own.toml", f'extends = "{base}"')) for base in bases]
    assert [variant.name for variant in variants] == ["own", "own", "own"]


@pytest.mark.parametrize("overrides", [[], ["--validators=7"], ["validators[3].city=dubai"]])
def test_a_file_without_validators_has_four(overrides: list[str]) -> None:
    stated = load_text('duration = "1s"\nvalidators = 4', overrides=overrides)
    assert load_text('duration = "1s"', overrides=overrides) == stated

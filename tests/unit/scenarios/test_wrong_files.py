"""Every file in tests/wrong_scenarios gives exactly the errors in the .expected beside it."""

from pathlib import Path

import pytest

from scenarios.loader import ScenarioErrors, load

FOLDER = Path(__file__).parents[2] / "wrong_scenarios"
FILES = sorted(FOLDER.glob("*.toml"))


def errors_of(file: Path) -> list[str]:
    with pytest.raises(ScenarioErrors) as caught:
        load(str(file))
    return [str(error) for error in caught.value.errors]


@pytest.mark.parametrize("file", FILES, ids=lambda file: file.stem)
def test_invalid_scenario_reports_exactly_the_expected_errors(
    file: Path, request: pytest.FixtureRequest
) -> None:
    expected = file.with_suffix(".expected")
    found = errors_of(file)
    if request.config.getoption("--golden-update"):
        expected.write_text("\n".join(found) + "\n", encoding="utf-8")
    assert "\n".join(found).split("\n") == expected.read_text(encoding="utf-8").splitlines()


@pytest.mark.parametrize("file", FILES, ids=lambda file: file.stem)
def test_error_line_numbers_point_to_the_offending_field(file: Path) -> None:
    """The line that an error names holds the last name of its path, or opens its table."""
    lines = file.read_bytes().decode("utf-8", "replace").splitlines()
    with pytest.raises(ScenarioErrors) as caught:
        load(str(file))
    for error in caught.value.errors:
        if error.line is None or not error.path:
            continue
        names = [part.split("[")[0] for part in error.path.split(".")]
        text = lines[error.line - 1]
        assert any(name in text for name in names), (str(error), text)


@pytest.mark.parametrize(
    "text",
    [
        "a = " + "[" * 5000 + "]" * 5000,
        "a = " + "9" * 5000,
        "a = 2021-02-30",
        "a = 1e99999999999999999999",
        "a.b = 1\na = 2",
        "a = '''",
        "\r",
        "[[a]]\n[a]",
        "a = nan\nduration = inf",
        'x = "\\ud800"',
    ],
)
def test_pathological_toml_gives_a_scenario_error(tmp_path: Path, text: str) -> None:
    file = tmp_path / "odd.toml"
    file.write_text(text, encoding="utf-8", newline="")
    assert errors_of(file)

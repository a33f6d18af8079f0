"""Usual spellings are accepted, and usual mistakes get a hint."""

import pytest
from click.testing import CliRunner

from chainsim.cli.write_and_run import validate
from scenarios.loader import ScenarioErrors, load, load_text

BASE = 'schema = 6\nname = "case"\nduration = "5s"\nvalidators = 4\ncities = ["karachi", "dubai"]'


@pytest.mark.parametrize(
    ("path", "usual", "plain"),
    [
        ("network.bandwidth", "4Mbit/s", "4Mbit"),
        ("network.loss", "0.5%", "0.005"),
        ("duration", "4min", "240s"),
    ],
)
def test_common_alternative_spelling_of_a_value_loads_as_the_same_scenario(path, usual, plain):
    assert load("quick", [f"{path}={usual}"]) == load("quick", [f"{path}={plain}"])


@pytest.mark.parametrize("loss", ["50%", "0.05"])
def test_low_loss_or_one_with_a_percent_sign_gets_no_warning(loss):
    found = []
    load_text(BASE, overrides=[f"network.loss={loss}"], report=found.append)
    assert found == []


@pytest.mark.parametrize(
    ("node", "hint"),
    [("karachi", '"city:karachi"'), ("dubay", '"city:dubai"'), ("x", "known: primary, v0, v1")],
)
def test_error_for_an_unknown_validator_suggests_validators_but_no_clients(node, hint):
    with pytest.raises(ScenarioErrors, match=hint):
        load_text(BASE, overrides=[f'faults=[{{kind="crash", node="{node}", at="1s"}}]'])


def test_validate_applies_overrides():
    result = CliRunner().invoke(validate.command, ["quick", "--set", "duration=soon"])
    assert "duration: expected" in result.stderr

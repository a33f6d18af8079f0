"""Fields with several forms: the error names them all, and ``hold_days`` takes a duration."""

import pytest

from chainsim.dashboard.actions.command_syntax import read_verb
from chainsim.support.exit_codes import Refused
from scenarios.loader import ScenarioErrors, load, load_text, resolved_toml


@pytest.mark.parametrize(
    ("setting", "forms"),
    [
        ("consensus.quorum=most", ["whole number", "2f+1"]),
        ("clients.replies=most", ["whole number", "quorum"]),
        ("network.latency=fast", ["pakistan-gulf", "duration", "table", "file"]),
        ("genesis.balances=5", ["array", "file"]),
        ("clients.via=anywhere", ["array", '"nearest"']),
        ("validators[0].standby=yes", ["table", '"none"']),
        ('steps=[{restrict="BOND", max_investors="few"}]', ["whole number", '"none"']),
        ('steps=[{restrict="BOND", hold_days="long"}]', ["1 to 3660", '"30d"', '"none"']),
    ],
)
def test_the_error_of_a_field_names_all_its_forms(setting, forms):
    with pytest.raises(ScenarioErrors) as raised:
        load("sandbox", overrides=[setting])
    assert [form for form in forms if form not in str(raised.value)] == []


@pytest.mark.parametrize(
    ("typed", "days"), [("30", 30), ("30d", 30), ("30 days", 30), ("2w", 14), ("none", "none")]
)
def test_hold_days_at_the_prompt_takes_a_number_a_duration_or_none(typed, days):
    assert read_verb("restrict", f"BOND hold_days {typed}".split()).hold_days == days


@pytest.mark.parametrize("typed", ["0d", "-3d", "36h", "3m", "11y", "1.5", "true"])
def test_hold_days_refuses_what_is_no_whole_number_of_days_in_its_range(typed):
    with pytest.raises(Refused, match="1 to 3660"):
        read_verb("restrict", ["BOND", "hold_days", typed])


def test_hold_days_of_a_series_takes_a_duration_and_is_saved_as_a_number():
    scenario = load("sandbox", overrides=["genesis.series[0].rules.hold_days=30d"])
    assert load_text(resolved_toml(scenario)).genesis.series[0].rules.hold_days == 30

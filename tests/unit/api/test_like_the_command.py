"""Python takes the options of ``chainsim run``, and a short fault line equals its long form."""

import pytest

import chainsim
from scenarios.errors import ScenarioErrors
from scenarios.loading.reading.fault_line import stated_fault_table

MARKET = {
    "parties": ["alice", "bob"],
    "duration": "3s",
    "steps": [{"issue": "1.50 USD", "to": "alice"}],
}


@pytest.mark.slow
@pytest.mark.filterwarnings("error")
def test_keywords_of_load_change_the_scenario_without_a_warning() -> None:
    scenario = chainsim.load("sandbox", protocol="raft", validators=5, faults="crash v4 for=1s")
    assert (scenario.consensus.protocol, len(scenario.validators)) == ("raft", 5)
    assert [(fault.kind, fault.selectors()) for fault in scenario.faults] == [("crash", ("v4",))]


@pytest.mark.parametrize("wrong", [{"validators": 0}, {"faults": [{"kind": "crash"}]}])
def test_invalid_keyword_is_refused(wrong) -> None:
    with pytest.raises(chainsim.Refused, match=f"^{next(iter(wrong))}: expected"):
        chainsim.load("sandbox", **wrong)


@pytest.mark.slow
def test_balance_of_a_run_is_in_minor_units_and_refuses_unknown_names() -> None:
    run = chainsim.run(MARKET)
    assert (run.balance("alice"), run.balance("alice/cash", "USD")) == (150, 150)
    assert run.balance("bob") == 0
    for names in (("carol", "USD"), ("alice", "EUR")):
        with pytest.raises(chainsim.Refused):
            run.balance(*names)


@pytest.mark.parametrize(
    ("short", "long"),
    [
        ("partition nodes=a,b", "partition groups=a,b"),
        ("partition nodes=[a,b]", "partition groups=a,b"),
        ("partition node=a", "partition groups=a"),
        ("slow factor 2 when.since=1s", "slow factor=2 when={since=1s}"),
        ("mangle drop=10%", "mangle drop=true probability=10%"),
    ],
)
def test_short_fault_line_means_its_long_form(short: str, long: str) -> None:
    assert stated_fault_table(short) == stated_fault_table(long)


@pytest.mark.parametrize(
    ("guess", "right"),
    [
        ("drop rate=10% at=5s for=30s", "mangle drop=10% at=5s for=30s"),
        ("drop type=commit view=1", "mangle drop=true type=commit view=1"),
        ("slow node=x by=500ms at=10s", "mangle delay=500ms node=x at=10s"),
        ("latency 200ms for 5s", "mangle delay=200ms for 5s"),
    ],
)
def test_guess_at_loss_or_delay_is_refused_with_the_right_line(guess: str, right: str) -> None:
    with pytest.raises(ScenarioErrors) as refused:
        stated_fault_table(guess)
    assert refused.value.errors[0].message.endswith(f'"{right}"')
    assert stated_fault_table(right)["kind"] == "mangle"


def test_unknown_field_of_a_fault_line_keeps_its_spelling() -> None:
    assert "behavior" in stated_fault_table("crash behavior=silent")


@pytest.mark.slow
def test_known_fields_are_listed_once_for_several_unknown_ones() -> None:
    with pytest.raises(chainsim.Refused, match="2 errors") as refused:
        chainsim.load(MARKET, ["network.colour=1", "network.flavour=2"])
    assert str(refused.value).count("bandwidth") == 1

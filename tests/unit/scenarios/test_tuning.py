"""The settings that a protocol declares as its own: read, refused, described."""

from typing import Any

import pytest

from chainsim.examples.one_leader import OneLeader
from chainsim.runs.assembly.settings import protocol_tuning
from consensus.declaring.lookup import PROTOCOLS, Shipped
from scenarios.json_schema import json_schema
from scenarios.loader import ScenarioErrors, load, load_text, resolved_toml

OWN = 'consensus.protocol="chainsim.examples.one_leader:OneLeader"'


def test_tuning_setting_is_converted_to_the_protocols_unit() -> None:
    assert protocol_tuning(load("quick", [OWN])).gather_us == 50_000
    scenario = load("quick", [OWN, "consensus.tuning.gather=1.5ms"])
    assert protocol_tuning(scenario).gather_us == 1500
    again = load_text(resolved_toml(scenario))
    assert protocol_tuning(again) == protocol_tuning(scenario)
    assert protocol_tuning(load("quick")) is None


@pytest.mark.parametrize(
    ("settings", "error"),
    [
        ([OWN, "consensus.tuning.gathr=1s"], 'did you mean "gather"'),
        ([OWN, "consensus.tuning.gather=5"], "expected a duration with its unit"),
        (["consensus.tuning.gather=1s"], "this protocol has none of its own"),
    ],
)
def test_invalid_tuning_settings_are_refused(settings: list[str], error: str) -> None:
    with pytest.raises(ScenarioErrors, match=error) as caught:
        load("quick", settings)
    assert [error.path.rpartition(".")[0] for error in caught.value.errors] == ["consensus.tuning"]


@pytest.mark.slow
def test_schema_includes_the_tuning_of_shipped_protocols(monkeypatch: pytest.MonkeyPatch) -> None:
    path = f"{OneLeader.__module__}:{OneLeader.__name__}"
    monkeypatch.setitem(PROTOCOLS, "one", Shipped(path))
    table: dict[str, Any] = json_schema()["$defs"]["Consensus"]["properties"]["tuning"]
    gather = table["properties"]["gather"]
    assert (gather["type"], gather["default"]) == ("string", "50ms")
    assert gather["description"].startswith("The time that the leader waits")

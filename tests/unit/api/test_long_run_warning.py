"""A run whose idle time alone makes it long is announced before it starts."""

from pathlib import Path

import pytest

import chainsim as api
from chainsim.runs import build
from chainsim.runs.long_runs.idle_cost import long_run_warning
from scenarios.loader import load_text
from tests.unit.cli.conftest import Chainsim, chainsim

__all__ = ["chainsim"]

MORNING = """
schema = 6
name = "morning"
duration = "100h"
validators = 4
consensus = { protocol = "besu", signatures = "fast", block_interval = "100ms" }
workload = [{ kind = "requests", rate = "1/s", arrivals = "random", start = "9h", stop = "9h10s" }]
"""
EARLY = ("workload[0].start=1s", "workload[0].stop=10s")
LATE = ("workload[0].start=99h", "workload[0].stop=99h10s")
HOURLY = ("workload[0].start=1h", "workload[0].stop=1h10s")


def crash(nodes: str, timing: str = 'at="1m", for="8h50m"') -> str:
    return f'faults=[{{kind="crash", nodes={nodes}, {timing}}}]'


@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ((), "4 min or more, because it simulates about 324,000 empty blocks, one every 100 ms"),
        ((*HOURLY, "skip_idle=false"), "36,100 empty blocks"),
        ((*HOURLY, 'observers=[{id="o", role="exchange"}]'), "36,100 empty blocks"),
        ((*HOURLY, "validators=16"), "36,100 empty blocks"),
        ((*EARLY, crash('["v1"]', 'at="9h", for="1s"')), "324,000 empty blocks"),
        ((crash('["primary"]'),), "324,000 empty blocks"),
        (("validators=6", crash('["v0", "v3"]')), "324,000 empty blocks"),  # four are a quorum
        (('workload=[{kind="days", start="0s"}]', "calendar.day=24h"), "empty blocks"),
        ((*LATE, "consensus.protocol=raft", "skip_idle=false"), "remove skip_idle = false"),
        (
            (*LATE, "consensus.protocol=tests.simulation.skipping.idle_nodes:Counting"),
            "skip_idle = True",
        ),
    ],
)
def test_warning_names_the_idle_work_of_a_long_run(settings, expected) -> None:
    assert expected in long_run_warning(load_text(MORNING, overrides=settings))


@pytest.mark.parametrize(
    "settings",
    [
        EARLY,
        HOURLY,
        ("consensus.qbft.empty_block_interval=60s",),
        (crash('["v0", "v1"]'),),
        (crash('["random:2"]'),),
        (*EARLY, crash('["v1"]', 'when={event="executed", sequence=3}')),
        (*LATE, "consensus.protocol=pbft"),
        (*LATE, "consensus.protocol=pbft", "skip_idle=false"),
        (*LATE, "consensus.protocol=raft"),
        (*LATE, "consensus.protocol=chainsim.examples.hotstuff:Repaired"),
    ],
)
def test_quick_run_gets_no_warning(settings) -> None:
    assert not long_run_warning(load_text(MORNING, overrides=settings))


class Started(BaseException):
    """Ends a command when it builds its first simulation."""


@pytest.fixture
def no_simulation(monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*_: object, **__: object) -> None:
        raise Started

    monkeypatch.setattr(build.Simulation, "__init__", refuse)


@pytest.mark.slow
@pytest.mark.usefixtures("no_simulation")
def test_variation_warns_once_before_its_first_run(chainsim: Chainsim, capsys) -> None:
    Path("morning.toml").write_text(MORNING)
    assert "empty blocks" not in chainsim("validate", "morning.toml").stderr
    varied = "--vary", "consensus.protocol=pbft,besu", "--vary", "seed=1,2"
    with pytest.raises(Started):
        chainsim("run", "morning.toml", *varied, "--jobs", "1")
    assert capsys.readouterr().err.count("emptyblockperiodseconds") == 1


@pytest.mark.usefixtures("no_simulation")
def test_api_warns_before_a_run_but_not_on_loading() -> None:
    scenario = api.load(MORNING)
    with pytest.warns(UserWarning, match="324,000 empty blocks"), pytest.raises(Started):
        api.run(scenario)


@pytest.mark.slow
@pytest.mark.usefixtures("no_simulation")
def test_attack_warns_of_the_empty_blocks_of_all_its_runs(chainsim: Chainsim, capsys) -> None:
    chainsim("new", "bill")
    for protocol, count in (("pbft", 0), ("besu", 1)):
        with pytest.raises(Started):
            chainsim("attack", "bill.toml", "role:exchange", f"--set=consensus.protocol={protocol}")
        assert capsys.readouterr().err.count("the test may take") == count
    with pytest.warns(UserWarning, match="the test may take"), pytest.raises(Started):
        api.attack("bill.toml", "role:exchange", {"consensus.protocol": "besu"})

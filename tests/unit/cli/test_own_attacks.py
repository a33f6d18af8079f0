"""A user's own attacks, in commands, sweeps, the Python API and the test kit."""

import sys
from pathlib import Path

import pytest

import chainsim as api
from chainsim.runs.build import build
from chainsim.testing import cluster
from tests.cases import sized
from tests.own_attacks import SECOND_VOTE, Harmless, Mute, SecondVote
from tests.unit.dashboard.support import finish, live

BASE = """
schema = 6
name = "attacked"
duration = "20s"
validators = 4
consensus.signatures = "fast"
workload = [{ kind = "transfers", rate = "2/s", stop = "2s" }]
"""


class Raises(api.Attack):
    def on_send(self, to, message):
        self.send("nobody", message)


class Misspelt(api.Attack):
    def on_sent(self, to, message): ...


class WithoutReceiver(api.Attack):
    def on_send(self, message): ...


class Unsteady(SecondVote):
    STEADY = False


def text(behaviour: str) -> str:
    return f'{BASE}faults = [{{ kind = "byzantine", node = "v0", behaviour = "{behaviour}" }}]\n'


@pytest.mark.slow
@pytest.mark.parametrize("protocol", sized(["qbft"], ["pbft", "qbft"]))
def test_python_takes_the_class_and_its_forgeries_convict_the_validator(protocol):
    fault = {"kind": "byzantine", "node": "v1", "behaviour": SecondVote}
    settings = {"consensus.protocol": protocol, "faults": [fault], "expect.culprits": ["v1"]}
    assert api.run(BASE, settings).exit_code == 0
    fault["behaviour"] = Harmless
    assert api.run(BASE, settings).exit_code != 0


@pytest.mark.slow
def test_the_test_kit_takes_the_class():
    network = cluster()
    network.byzantine("r0", Mute, types=["pre-prepare"])
    network.submit("a")
    network.settle()
    assert network.replica("r1").view == 1
    assert network.reproduces()


@pytest.mark.slow
def test_the_dashboard_runs_an_attack_like_a_plain_run():
    scenario = api.load(text("tests.own_attacks:Late"))
    assert finish(live(scenario)).digest == build(scenario).run().digest


@pytest.mark.slow
def test_idle_time_is_skipped_only_for_a_steady_attack():
    def skipped_messages(attack) -> int:
        # In so small a network, skipping under a Byzantine fault begins only after the first hour.
        fault = {"kind": "byzantine", "node": "v0", "behaviour": attack, "at": "1h"}
        later = {"kind": "transfers", "rate": "2/s", "start": "3690s", "stop": "3691s"}
        simulation = build(
            api.load(BASE, {"duration": "2h", "workload": [later], "faults": [fault]})
        )
        simulation.run()
        return simulation.world.network.skipped

    assert skipped_messages(SecondVote) > skipped_messages(Unsteady)


@pytest.mark.slow
def test_a_stored_run_replays_and_is_read_without_the_attacks_module(chainsim, monkeypatch):
    Path("attacked.toml").write_text(text(SECOND_VOTE))
    story = " ".join(chainsim("run", "attacked.toml").stdout.split())
    assert f"validator (leader) ran the attack {SECOND_VOTE}" in story
    (folder,) = map(str, Path("runs").glob("attacked-*"))
    assert chainsim("replay", folder, "--verify").returncode == 0

    monkeypatch.delitem(sys.modules, "tests.own_attacks")
    assert chainsim("export", folder, "--format", "csv").returncode == 0
    assert chainsim("compare", folder, folder).returncode == 0
    assert "proof that v0 cheated" in repr(api.open_run(folder))
    assert "tests.own_attacks" not in sys.modules


@pytest.mark.slow
def test_an_exception_exits_with_70_and_shows_the_users_line(chainsim):
    Path("attacked.toml").write_text(text(f"{__name__}:Raises"))
    done = chainsim("run", "attacked.toml")
    assert done.returncode == 70
    assert f"{__file__}, line {Raises.on_send.__code__.co_firstlineno + 1}" in done.stderr


@pytest.mark.parametrize(
    ("name", "says"),
    [
        ("tests.own_attacks:Absent", "can't import the behaviour"),
        ("pathlib:Path", "is not a subclass of chainsim.Attack"),
        ("chainsim:Attack", "attacks nothing"),
        (f"{__name__}:Misspelt", 'did you mean "on_send"'),
        (f"{__name__}:WithoutReceiver", r"must take \(self, to, message\)"),
    ],
)
def test_an_unusable_class_is_refused_before_any_run(name, says, tmp_path):
    with pytest.raises(api.Refused, match=says):
        api.load(text(name))
    with pytest.raises(api.Refused, match=says):
        api.sweep(BASE, behaviours=[name], out=tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize(("name", "acts"), [("SecondVote", True), ("Harmless", False)])
def test_a_sweep_draws_an_attack_and_says_if_it_never_acted(chainsim, name, acts):
    Path("base.toml").write_text(BASE + "explore.byzantine = 1.0\n")
    attack = f"tests.own_attacks:{name}"
    options = ("--seeds", "2", "--jobs", "1", "--kinds", "byzantine", "--behaviours", attack)
    done = chainsim("explore", "base.toml", *options)
    assert done.returncode == 0
    assert (f"not tested: {attack}" not in done.stdout) == acts

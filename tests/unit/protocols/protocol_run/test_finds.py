"""A find of the protocol alone is a scenario: it runs, replays, shrinks, and is told."""

import json
from pathlib import Path

import pytest
from msgspec.structs import replace

import chainsim
from chainsim.explore.generate.model import FaultModel
from chainsim.explore.shrink.shrinker import shrink
from chainsim.explore.shrink.steps import steps_of, with_steps
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.outcome import Outcome, outcome_of_steps
from chainsim.explore.sweep.recorded_failures import rerun_failure
from chainsim.report.wording.network.schedule import narrate_line
from chainsim.users_protocols.protocol_run.narration import Teller
from chainsim.users_protocols.protocol_run.run import run_steps
from scenarios.errors import ScenarioErrors
from scenarios.loader import load, load_text, resolved_toml
from scenarios.tables import schedule_spec as spec
from tests.unit.protocols.external.support import cli
from tests.unit.protocols.protocol_run.bench import Ordered, Ping, Signing, scheduled

FORK = Path(__file__).with_name("hotstuff-fork.toml").as_posix()
REPAIRED = "chainsim.examples.hotstuff:Repaired"
REPAIR = f"consensus.protocol={REPAIRED}"


@pytest.fixture
def folder(tmp_path, capsys):
    assert cli("run", FORK, "--out", str(tmp_path), "--json") == 3
    return json.loads(capsys.readouterr().out)["run_dir"]


@pytest.mark.slow
def test_a_find_is_told_round_by_round_and_ends_with_both_chains(
    folder, capsys, monkeypatch, golden
):
    monkeypatch.setenv("COLUMNS", "100")
    assert cli("replay", folder, "--timeline") == 0
    golden("hotstuff-fork.txt", capsys.readouterr().out)


@pytest.mark.slow
def test_a_find_replays_and_its_report_has_a_row_for_each_line(folder):
    assert cli("replay", folder, "--verify") == 0
    assert cli("report", folder) == 0
    account = chainsim.open_run(folder).summary.schedule.account
    assert (Path(folder) / "report.html").read_text().count('class="sentence"') == len(account) > 0


@pytest.mark.slow
def test_the_repaired_class_takes_the_steps_and_goes_on_until_it_decides():
    flawed, repaired = chainsim.run(FORK), chainsim.run(FORK, [REPAIR])
    assert flawed.exit_code == 3
    assert flawed.failures[0].startswith("agreement")
    assert (repaired.exit_code, repaired.summary.schedule.has_decided) == (0, True)
    assert not repaired.warnings


def test_impossible_steps_are_skipped_and_counted():
    steps = """
        { kind = "deliver", node = "n2", message = { from = "n1", type = "Proposal", round = 1 } },
        { kind = "timer", node = "n2", name = "round" },
        { kind = "submit", node = "n1", token = 1 },
        { kind = "deliver", node = "n2", message = { from = "n1", type = "Proposal", round = 1 } },
    """
    finished = run_steps(scheduled(REPAIRED, steps))
    assert (finished.skipped, finished.has_decided) == ((0, 1), True)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "wrong", "reason"),
    [('"GiveUp"', '"Skip"', 'type "Skip"'), ('name = "round"', 'name = "rond"', 'timer "rond"')],
)
def test_steps_that_no_longer_fit_the_protocol_fail_as_untested(name, wrong, reason, tmp_path):
    file, junit = tmp_path / "find.toml", tmp_path / "junit.xml"
    file.write_text(Path(FORK).read_text().replace(name, wrong))
    assert cli("run", str(file), "--out", str(tmp_path), "--junit", str(junit)) == 1
    assert "<failure" in junit.read_text()
    (folder,) = (summary.parent for summary in tmp_path.glob("*/summary.json"))
    (failed,) = (row for row in chainsim.open_run(folder).summary.expectations if not row.ok)
    assert (failed.untested, reason in failed.got) == (True, True)


def test_a_name_that_is_unused_only_after_an_impossible_step_fails_no_run():
    steps = """
        { kind = "deliver", node = "n2", message = { from = "n1", type = "Proposal", round = 1 } },
        { kind = "deliver", node = "n1", message = { from = "n2", type = "Complaint" } },
    """
    assert chainsim.run(scheduled(REPAIRED, steps)).exit_code == 0


@pytest.mark.slow
@pytest.mark.parametrize(("name", "stands"), [('"GiveUp"', False), ('"Skip"', True)])
def test_a_resumed_sweep_keeps_a_failure_whose_steps_no_longer_fit(name, stands):
    find = load_text(Path(FORK).read_text().replace('"GiveUp"', name), overrides=[REPAIR])
    recorded = Outcome(
        seed=1, found=(), scenario=resolved_toml(find), recorded_by=chainsim.__version__
    )
    job = Job(base=find, strategy="swarm", model=FaultModel())
    assert rerun_failure(job, recorded) == (recorded if stands else None)


@pytest.mark.parametrize(
    ("protocol", "steps", "more", "error"),
    [
        ("pbft", "", "", "needs a chainsim.Node"),
        (REPAIRED, '{ kind = "restart", node = "n1\'" }', "", "unknown node"),
        (REPAIRED, '{ kind = "restart", node = "n1", amnesia = true }', "", "needs a Byzantine"),
        (REPAIRED, "", 'schedule.byzantine = ["n1", "n2"]', "tolerates 1 Byzantine"),
        (REPAIRED, "", 'faults = [{ kind = "crash", node = "n1", at = "0s" }]', "only its steps"),
        (REPAIRED, "", "expect.min_height = 1", "judges only safety"),
    ],
)
def test_a_schedule_outside_the_model_is_refused(protocol, steps, more, error):
    with pytest.raises(ScenarioErrors, match=error):
        scheduled(protocol, steps, more)


@pytest.mark.slow
def test_shrinking_drops_a_needless_byzantine_node_and_leaves_no_step_that_can_go():
    find = load(FORK)
    noise = (spec.Reboot(node="n4"), spec.Reboot(node="n4'"), spec.Timer(node="n2", name="ask"))
    padded = spec.Schedule(byzantine=("n4",), steps=(*noise, *steps_of(find)))
    # A Byzantine node hears its own messages only in steps, which the healthy network takes.
    own = [
        spec.Deliver(node="n4", message=spec.MessageName(from_="n4", type=kind, round=round_))
        for round_ in range(1, 5)
        for kind in ("Proposal", "Vote", "GiveUp")
    ]
    steps = [each for step in padded.steps for each in (step, *own * (step.node == "n4"))]
    small = shrink(replace(find, schedule=replace(padded, steps=tuple(steps))))
    assert small.complete
    assert small.scenario.schedule.byzantine == ()
    kept = steps_of(small.scenario)
    assert len(kept) <= len(steps_of(find))
    for place in range(len(kept)):
        fewer = with_steps(small.scenario, kept[:place] + kept[place + 1 :])
        assert not outcome_of_steps(run_steps(fewer, recovers=False)).found


class Raising(Ordered):
    def on_submit(self, token):
        raise KeyError(token)


def test_an_exception_that_needs_no_peer_shrinks_to_one_validator():
    find = scheduled(f"{__name__}:Raising", '{ kind = "submit", node = "n1", token = 1 }')
    assert len(shrink(find).scenario.validators) == 1


class Forgetful(Signing):
    def on_submit(self, token):
        self.seen = 7
        self.store("note")
        self.send(self.others, Ping(len(self.heard) + 1), wait=False)


def test_the_account_shows_where_a_lie_took_its_value_and_what_a_restart_lost():
    steps = """
        { kind = "slow-disk", node = "n2" },
        { kind = "submit", node = "n2", token = 1 },
        { kind = "deliver", node = "n1", message = { from = "n2", type = "Ping", round = 1 } },
        { kind = "submit", node = "n1", token = 2 },
        { kind = "lie", node = "n1", message = { from = "n1", type = "Ping", round = 2 }, changes = [{ field = "round", like = { from = "n2", type = "Ping", round = 1 } }] },
        { kind = "deliver", node = "n3", message = { from = "n1", type = "Ping", round = 2, lie = true } },
        { kind = "restart", node = "n2" },
    """  # noqa: E501
    scenario = scheduled(f"{__name__}:Forgetful", steps, 'schedule.byzantine = ["n1"]')
    finished = run_steps(scenario, recovers=False, keeps_journal=True)
    assert list(map(narrate_line, Teller(finished.kernel).lines()))[-2:] == [
        (
            "n1 lies, and sends Ping(round=1) to n3. In it, round was 2, and now comes from "
            "n2's Ping of round 1."
        ),
        "n2 restarts, and loses the unsynced record note; seen=7.",
    ]


def test_a_field_that_changes_twice_is_told_by_its_value():
    steps = """
        { kind = "submit", node = "n1", token = 1 },
        { kind = "lie", node = "n1", message = { from = "n1", type = "Ping", round = 1 }, changes = [{ field = "round", to = "next" }, { field = "round", to = "next" }] },
        { kind = "deliver", node = "n3", message = { from = "n1", type = "Ping", round = 1, lie = true } },
    """  # noqa: E501
    scenario = scheduled(f"{__name__}:Forgetful", steps, 'schedule.byzantine = ["n1"]')
    finished = run_steps(scenario, recovers=False, keeps_journal=True)
    assert narrate_line(Teller(finished.kernel).lines()[-1]).endswith("round was 1, and is now 3.")


class Greeter(Ordered):
    def on_submit(self, token):
        self.send("n2", Ping(1))


def test_no_message_on_an_ordered_link_is_told_before_a_restart_that_would_have_lost_it():
    steps = """
        { kind = "submit", node = "n1", token = 1 },
        { kind = "deliver", node = "n2", message = { from = "n1", type = "Ping", round = 1 } },
        { kind = "restart", node = "n2" },
        { kind = "submit", node = "n3", token = 2 },
        { kind = "deliver", node = "n2", message = { from = "n3", type = "Ping", round = 1 } },
    """
    finished = run_steps(
        scheduled(f"{__name__}:Greeter", steps), recovers=False, keeps_journal=True
    )
    told = [(line.action, *line.nodes) for line in Teller(finished.kernel).lines()]
    assert told.index(("restart", "n2")) < told.index(("send", "n3"))

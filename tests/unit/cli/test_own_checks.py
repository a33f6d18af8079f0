"""A user's own checks, in runs, sweeps, the Python API and the test kit."""

import importlib
import pickle
import sys
from pathlib import Path
from typing import ClassVar

import pytest

import chainsim as api
from chainsim.examples.paxos import Paxos
from chainsim.explore.sweep.strategies import OFFERED
from chainsim.explore.sweep.terminal import caveats
from chainsim.runs.build import build
from chainsim.runs.users_code.users_errors import error_origin
from chainsim.studies.planning.measuring import measure
from chainsim.testing import CheckFailed, WrongUse, cluster
from chainsim.trace.records import Executed
from tests.cases import sized
from tests.own_checks import Bookkeeper, Never, NoViewChange, Raises, Voted, setting
from tests.unit.cli.conftest import SMALL, Chainsim
from tests.unit.cli.kinds_of_run import FULL, STEPS
from tests.unit.cli.stress_market import MARKET
from tests.unit.cli.tiny_nodes import Selfish

NEVER = "tests.own_checks:Never"
RAISING_LINE = Raises.on_block.__code__.co_firstlineno + 1


class Spy(api.Check):
    seen: ClassVar[list] = []

    def __init__(self):
        self.seen.clear()

    def on_block(self, event):
        self.seen.append(event)

    on_vote = on_view_change = on_block


class Misspelt(api.Check):
    def on_blocks(self, block): ...


class WithoutArgument(api.Check):
    def on_block(self): ...


class Configured(Never):
    def __init__(self, limit): ...


class Returns(api.Check):
    def on_block(self, block):
        return False


class UnknownParty(api.Check):
    def on_block(self, block):
        block.holding("dealer-z", "PKR")


class Solvent(api.Check):
    def on_block(self, block):
        if not block.holding("dealer-a", "PKR"):
            self.fail("dealer-a has no cash")


def seen(kind: type) -> list:
    return [event for event in Spy.seen if isinstance(event, kind)]


@pytest.mark.slow
@pytest.mark.parametrize("protocol", sized(["raft"], ["pbft", "qbft", "raft"]))
def test_a_failure_violates_safety_in_the_checks_words_and_leaves_the_digest(protocol: str) -> None:
    scenario = api.load(SMALL, {"consensus.protocol": protocol})
    run = api.run(scenario, {"expect.checks": [Never, Bookkeeper]})
    [failed] = [check for check in run.result.checks if not check.ok]
    assert (run.exit_code, failed.name) == (3, NEVER)
    assert failed.findings[0].what == "no {block} of the primary is good"
    assert run.digest == api.run(scenario).digest


@pytest.mark.slow
def test_the_story_quotes_a_check_and_does_not_doubt_the_ledger(chainsim: Chainsim, small) -> None:
    printed = " ".join(chainsim("run", small, "--set", setting(Never), "--verbose").stdout.split())
    assert "height 1: no {block} of the primary is good. No money was misplaced" in printed
    assert "ownership is uncertain" not in printed.lower()


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_a_check_sees_the_votes_and_view_changes_of_honest_validators(protocol: str) -> None:
    faults = [
        {"kind": "byzantine", "node": "r3", "behaviour": "false-reply"},
        {"kind": "crash", "node": "primary", "at": "0s"},
    ]
    network = cluster(7, protocol=protocol, settings={"faults": faults}, checks=[Spy, Voted])
    network.submit("a")
    network.run_for("5s")
    network.check("tests.own_checks:Voted")
    voters = {vote.validator for vote in seen(api.Vote)}
    assert (len(voters), "r3" in voters) == (5, False)
    assert {(vote.type, vote.view) for vote in seen(api.Vote)} == {("prepare", 1), ("commit", 1)}
    steps = [(it.view, it.entered) for it in seen(api.ViewChange) if it.validator == "r4"]
    assert steps == [(1, False), (1, True)]


@pytest.mark.slow
@pytest.mark.parametrize("name", ["colluders-fork", "coalition-forks"])
def test_after_a_fork_a_check_sees_the_blocks_of_one_validator(name: str) -> None:
    simulation = build(api.load(name, {"expect.checks": [Spy]}))
    executed: list[Executed] = []
    simulation.recorder.subscribe(Executed, executed.append)
    simulation.run()
    shown = {(block.height, block.digest) for block in seen(api.Block)}
    follows = {
        shown <= {(it.sequence, it.batch_digest.hex()) for it in executed if it.node == node}
        for node in simulation.context.honest
    }
    assert follows == {True, False}


@pytest.mark.parametrize(
    ("check", "words"),
    [
        ("agreement", 'as "module:Class"'),
        ("nowhere:Cap", "can't import the check nowhere:Cap"),
        (Path, "not a subclass of chainsim.Check"),
        (api.Check, "checks nothing"),
        (Misspelt, 'never calls; did you mean "on_block"'),
        (WithoutArgument, r"must take \(self, block\)"),
        (Configured, "must need no argument"),
        (Voted, "which this protocol doesn't show"),
    ],
)
def test_a_check_that_would_never_be_called_is_refused(check: object, words: str) -> None:
    with pytest.raises(api.Refused, match=words):
        api.load(SMALL, {"expect.checks": [check], "consensus.protocol": "raft"})


@pytest.mark.slow
@pytest.mark.parametrize(
    ("check", "words"), [(NoViewChange, "had no view-change"), (UnknownParty, 'party "dealer-z"')]
)
def test_a_check_without_a_verdict_fails(chainsim: Chainsim, small: str, check, words) -> None:
    for more in ((), ("--vary", "seed=1", "--jobs", "1")):
        done = chainsim("run", small, "--set", setting(check), *more)
        assert (done.returncode, words in " ".join((done.stdout + done.stderr).split())) == (
            1,
            True,
        )


@pytest.mark.slow
def test_a_sweep_counts_the_seeds_in_which_each_check_has_a_verdict(tmp_path: Path) -> None:
    # This strategy replaces the workload, but must keep the balances on which a check relies.
    checks = {"expect.checks": [Solvent, UnknownParty]}
    found = api.sweep(SMALL, checks, seeds=1, strategy="stale", out=tmp_path)
    assert (found.exit_code, list(found.report.own_checks.values())) == (0, [1, 0])
    lines = "\n".join(caveats(found.report))
    assert f"not judged in 1 of 1 seed: {__name__}:UnknownParty" in lines
    assert "saw only the opening balances" in lines


# Each strategy of the sample builds its own expectations; the others share one of these ways.
STRATEGIES = sized(("random", "stale", "ledger"), OFFERED)


@pytest.mark.slow
@pytest.mark.parametrize(
    "options",
    [*({"strategy": name} for name in STRATEGIES if name != "protocol"), {"worst": "finality_p99"}],
    ids=lambda options: options.get("strategy", "worst"),
)
def test_each_strategy_with_a_ledger_applies_the_check(options: dict, tmp_path: Path) -> None:
    found = api.sweep(SMALL, setting(Never), seeds=1, shrink=False, out=tmp_path, **options)
    assert (found.exit_code, found.report.groups[0].check) == (3, NEVER)
    assert found.report.own_checks == {NEVER: 1}


def test_runs_without_a_ledger_or_without_votes_refuse_the_check(tmp_path: Path) -> None:
    alone = {"consensus.protocol": Selfish, "expect.checks": [Never]}
    with pytest.raises(api.Refused, match="can't apply your checks"):
        api.load(STEPS, alone)
    with pytest.raises(api.Refused, match=f"has no ledger, so it can't apply {NEVER}"):
        api.sweep(FULL, alone, seeds=1, strategy="protocol", out=tmp_path)
    with pytest.raises(api.Refused, match="has no votes"):
        api.sweep(SMALL, setting(Voted), seeds=1, strategy="ledger", out=tmp_path)


@pytest.mark.slow
def test_a_default_sweep_says_that_runs_of_the_protocol_alone_skip_the_check(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("chainsim.explore.sweep.protocol_runs.EVENTS", 100)
    settings = {"consensus.protocol": Paxos, "expect.checks": [Bookkeeper]}
    found = api.sweep("explore-protocol", settings, seeds=1, out=tmp_path)
    assert "did not judge the runs of the protocol alone" in "".join(caveats(found.report))


@pytest.mark.slow
def test_a_stress_test_applies_the_check_in_full_runs_and_counts_the_others(tmp_path: Path) -> None:
    # As a setting of the study itself, the check would make all runs full ones.
    scenario = api.load(MARKET, setting(Never))
    found = api.stress(scenario, targets=["birch"], every="1h", out=tmp_path)
    assert found.exit_code == 3
    assert "Only full runs apply expect.checks, so it did not judge" in found.verdict


@pytest.mark.slow
@pytest.mark.parametrize("more", sized([""], ["", "--vary seed=1,2 --jobs 2"]))
def test_an_exception_names_the_check_and_its_line(chainsim: Chainsim, small: str, more) -> None:
    done = chainsim("run", small, "--set", setting(Bookkeeper, Raises), *more.split())
    assert done.returncode == 70
    assert "The check tests.own_checks:Raises raised ValueError: unknown role" in done.stderr
    assert f"own_checks.py, line {RAISING_LINE})" in done.stderr


@pytest.mark.slow
def test_an_exception_keeps_its_line_when_it_leaves_a_worker() -> None:
    with pytest.raises(ValueError, match="unknown role") as raised:
        measure(api.load(SMALL, setting(Raises)), ())
    origin = error_origin(pickle.loads(pickle.dumps(raised.value)), {})
    assert origin is not None
    assert origin.line == RAISING_LINE


@pytest.mark.slow
def test_an_exception_in_a_sweep_names_the_users_line(tmp_path: Path) -> None:
    found = api.sweep(SMALL, setting(Raises), seeds=1, shrink=False, out=tmp_path)
    assert found.exit_code == 70
    assert f"on_block (own_checks.py:{RAISING_LINE})" in found.report.groups[0].detail


@pytest.mark.slow
def test_a_returned_verdict_is_an_error_and_no_pass(chainsim: Chainsim, small: str) -> None:
    done = chainsim("run", small, "--set", setting(Returns))
    assert (done.returncode, "call self.fail(message)" in done.stderr) == (70, True)


@pytest.mark.slow
def test_the_test_kit_takes_classes_that_a_replay_can_import() -> None:
    network = cluster(checks=[Never])
    network.run_for("1ms")  # so that the validators have started
    with pytest.raises(CheckFailed, match="had no block"):
        network.check()
    network.submit("a")
    network.run_for("1s")
    with pytest.raises(CheckFailed, match="of the primary is good"):
        network.check()

    class Local(Never): ...

    with pytest.raises(WrongUse, match="at the top of a module"):
        cluster(checks=[Local])


@pytest.fixture
def module(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    """The file of the passing check ``u_rule:Rule``."""
    file = tmp_path / "u_rule.py"
    file.write_text("import chainsim\nclass Rule(chainsim.Check):\n def on_block(self, b): pass\n")
    monkeypatch.syspath_prepend(tmp_path)
    yield file
    sys.modules.pop("u_rule", None)


@pytest.mark.slow
def test_an_edited_check_ends_the_journal(chainsim: Chainsim, small: str, module: Path) -> None:
    options = '--set expect.checks=["u_rule:Rule"] --strategy ledger --seeds 1 --jobs 1 --resume'
    assert chainsim("explore", small, *options.split()).returncode == 0
    module.write_text(module.read_text().replace("pass", "self.fail('no')"))
    importlib.reload(sys.modules["u_rule"])
    done = chainsim("explore", small, *options.split())
    assert (done.returncode, "The check's code has changed" in done.stderr) == (3, True)


@pytest.mark.slow
def test_readers_of_a_stored_run_do_not_import_its_check(chainsim: Chainsim, module: Path) -> None:
    folder = str(api.run(SMALL, {"expect.checks": ["u_rule:Rule"]}, out="runs").folder)
    del sys.modules[module.stem]
    assert chainsim("export", folder, "--format", "csv").returncode == 0
    assert chainsim("compare", folder, folder).returncode == 0
    assert len(api.open_run(folder).balances)
    assert module.stem not in sys.modules

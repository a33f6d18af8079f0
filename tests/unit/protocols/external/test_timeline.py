"""``replay --timeline``, and debugging output that must not change a run."""

import gzip
import json
import re
import shutil
from collections.abc import Iterator
from contextlib import chdir
from pathlib import Path

import pytest
from msgspec.structs import replace

from chainsim.explore.sweep.outcome import run_scenario
from chainsim.report.pages.backdrop import lanes_of
from chainsim.report.replay.observed import observe
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import run_recorded
from chainsim.trace.recorder import Recorder
from chainsim.users_protocols.external import commands, setting
from chainsim.users_protocols.external.replica import ExternalReplica
from chainsim.users_protocols.timeline import collector
from chainsim.users_protocols.timeline.selection import Filter, select
from chainsim.users_protocols.timeline.steps import Item, TimelineStep
from scenarios.loader import load_text
from scenarios.schema import Scenario
from tests.unit.protocols.external.support import SCENARIO, cli, command

pytestmark = pytest.mark.slow

SHORT = 'workload=[{kind="transfers",rate="10/s",start="100ms",stop="300ms"}]'
LONG = 'workload=[{kind="transfers",rate="20/s",start="100ms",stop="1s"}]'
TWINS = 'faults=[{kind="byzantine",node="a",behaviour="twins",groups=[["b"],["c","d"]]}]'


def scenario(*arguments: str, overrides: tuple[str, ...] = (SHORT,)) -> Scenario:
    return load_text(SCENARIO, overrides=[setting(command(*arguments)), *overrides])


def record(loaded: Scenario) -> str:
    return run_recorded(loaded, Path("runs").absolute(), "milestones").run_dir


def steps_of(loaded: Scenario, until_us: int) -> list[TimelineStep]:
    recorder, collected = Recorder(), collector.Collector()
    collected.listen(recorder)
    simulation = build(loaded, recorder)
    simulation.world.run(until_us)
    simulation.release_child()
    return collected.timeline.steps


@pytest.fixture(autouse=True)
def _in_empty_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("COLUMNS", "200")
    yield
    commands.revoke()


@pytest.fixture(scope="module")
def fork(tmp_path_factory: pytest.TempPathFactory) -> str:
    """A run in which b logs two megabytes and decides a no-op at index 6."""
    with chdir(tmp_path_factory.mktemp("fork")):
        folder = record(scenario("skip", "kinds", overrides=(LONG,)))
    commands.revoke()
    return folder


def timeline(capsys: pytest.CaptureFixture[str], folder: str, *options: str) -> str:
    assert cli("replay", folder, "--timeline", *options) == 0
    return capsys.readouterr().out


@pytest.mark.parametrize("width", [80, 200])
def test_saved_fork_timeline_shows_the_forked_index_and_sanitised_stderr_without_exec(
    fork: str, width: int, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("COLUMNS", str(width))
    text = timeline(capsys, fork)
    assert max(map(len, text.splitlines())) <= width
    assert "\x1b" not in text
    assert len(text) < 12_000
    flat = " ".join(text.split())
    assert re.search(r"✗··· a receive order from a: \{index:6, \S+ → decide index=6 \w{16}", flat)
    assert re.search(r"·✗·· b receive order from a: \S+ \S+ → stderr: \(1,99\S+ bytes cut\)", flat)
    assert flat.endswith("→ stderr: [2Jskipping → decide index=6 no-op")
    assert "index=1 " not in flat


def test_filters_select_node_index_and_period(
    fork: str, capsys: pytest.CaptureFixture[str]
) -> None:
    text = timeline(capsys, fork, "--index", "3", "--node", "c")
    assert re.findall(r"decide index=(\d+)", text) == ["3"]
    folded = timeline(capsys, fork, "--since", "0.5", "--until", "900ms")
    whole = timeline(capsys, fork, "--since", "0.5", "--until", "900ms", "--all")
    times = [float(it) for it in re.findall(r"^\d\.\d{6}", whole, re.MULTILINE)]
    assert 0.5 <= min(times) < max(times) <= 0.9
    assert folded.count("→ decide") == whole.count("→ decide")
    assert cli("replay", fork, "--node", "e") == 2
    assert 'unknown validator "e"; choose from a, b, c, d' in capsys.readouterr().err


def test_idle_polls_are_folded(capsys: pytest.CaptureFixture[str]) -> None:
    late = 'workload=[{kind="transfers",rate="10/s",start="2s",stop="2100ms"}]'
    folder = record(scenario("invent", overrides=(late,)))
    assert timeline(capsys, folder, "--node", "a").count("timer name=poll") == 1
    assert timeline(capsys, folder, "--node", "a", "--all").count("a timer name=poll") > 9


def test_damaged_timeline_is_refused(fork: str, capsys: pytest.CaptureFixture[str]) -> None:
    shutil.copytree(fork, "copy")
    Path("copy/timeline.json.gz").write_bytes(gzip.compress(b'{"steps": 1}'))
    assert cli("replay", "copy", "--timeline") == 2
    assert "is unreadable" in capsys.readouterr().err


def test_timeline_over_its_limit_keeps_the_violation_and_says_that_it_is_cut(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(collector, "MAX_SIZE", 10_000)
    text = timeline(capsys, record(scenario("skip", overrides=(LONG,))))
    assert re.search(r"The timeline is cut to 0\.\d+ s to 0\.\d+ s", text)
    assert text.endswith("decide index=6 no-op\n")


def test_timeline_of_a_crashed_external_process_ends_with_its_last_event(
    capsys: pytest.CaptureFixture[str],
) -> None:
    Path("s.toml").write_text(SCENARIO)
    assert cli("run", "s.toml", "--exec", command("exit")) == 70
    folder = re.findall(r"replay (\S+) --timeline", capsys.readouterr().err)[0]
    commands.revoke()
    assert re.search(
        r"✗··· a submit \S+\s+→ stderr: about to misbehave\n$", timeline(capsys, folder)
    )


def test_twins_have_a_lane_each_in_timeline_and_report(capsys: pytest.CaptureFixture[str]) -> None:
    loaded = scenario("byzantine", overrides=(SHORT, TWINS, 'duration="1s"'))
    folder = record(loaded)
    text = timeline(capsys, folder, "--all")
    assert set(re.findall(r"(\w) +receive from (a'?):", text)) >= {("b", "a"), ("c", "a'")}
    assert not re.search(r"b +receive from a':|c +receive from a:", text)
    assert re.search(r"\(cop\w+ to b(, \w)* not sent\)", text)
    observed = observe(loaded, Path(folder))
    links = {
        (it.sender, it.receiver) for it in observed.messages.flights.values() if it.type == "packet"
    }
    assert links == {("a", "b"), ("b", "a"), ("a'", "c"), ("c", "a'"), ("a'", "d"), ("d", "a'")}
    assert lanes_of(observed)["a'"] == lanes_of(observed)["a"] + 1


def test_timeline_shows_both_the_original_and_the_altered_version_of_a_message(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    send = ExternalReplica._send
    monkeypatch.setattr(
        ExternalReplica,
        "_send",
        lambda replica, it: send(replica, replace(it, data=type(it.data)(b'{"wanted":9}'))),
    )
    steps = steps_of(scenario(), 20_000)
    sent = [
        (it.text, it.fate) for step in steps if step.lane == "b" for it in step.effects if it.peer
    ]
    assert sent == [('{"wanted": 1}', "not sent"), ('{"wanted":9}', "altered")]
    assert [it.event.text for it in steps if it.event.peer == "b"] == ['{"wanted":9}']


@pytest.mark.parametrize("protocol", ["raft", "pbft"])
def test_timeline_of_a_built_in_protocol_links_each_received_message_to_its_send(
    protocol: str, capsys: pytest.CaptureFixture[str]
) -> None:
    skew = 'faults=[{kind="jump",node="b",by="100ms",at="0s"}]'
    loaded = load_text(SCENARIO, overrides=[SHORT, skew, f'consensus.protocol="{protocol}"'])
    text = timeline(capsys, record(loaded), "--index", "2")
    assert text.count("decide index=2 ") == 4
    assert re.search(r"(\S+)#\d+ +2 +settled +\1 pays \S+ [\d,.]+ PKR", text)
    steps = steps_of(loaded, 2_000_000)
    receipts = [it for it in steps if it.event.what == "receive" and it.event.kind != "request"]
    assert receipts
    for step in receipts:
        cause = steps[step.cause - 1]
        assert cause.lane == step.event.peer
        assert 5_000 <= step.at_us - cause.at_us < 50_000


def test_notes_added_by_the_protocol_appear_in_the_timeline_without_breaking_the_replay(
    fork: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert "note: submitted" in timeline(capsys, fork, "--exec", command("skip", "note"))


def test_run_of_a_release_whose_digest_included_notes_still_verifies() -> None:
    loaded = replace(scenario("", "note"), skip_idle=False)

    def as_released(simulation, progress):
        simulation.recorder.hashes_notes = True
        return simulation.run(progress)

    old = run_recorded(loaded, Path("runs"), "milestones", run=as_released)
    assert old.digest != run_scenario(loaded).digest
    summary = Path(old.run_dir) / "summary.json"
    summary.write_text(json.dumps({**json.loads(summary.read_text()), "version": "0.3.0"}))
    assert cli("replay", old.run_dir, "--verify", "--exec", command("", "note")) == 0


@pytest.mark.parametrize(
    ("noise", "warning"),
    [("random-note", "notes are not deterministic"), ("random-effect", "is not deterministic")],
)
def test_nondeterminism_is_reported_beside_a_violation(noise: str, warning: str) -> None:
    loaded = scenario("invent", noise)
    summary = run_recorded(loaded, Path("runs"), "off")
    assert summary.exit_code == 3
    assert warning in summary.warnings[0]
    found = run_scenario(loaded).worst
    assert found.check == "validity"
    assert warning in found.detail


def test_nondeterministic_debug_notes_do_not_fail_the_run() -> None:
    assert run_scenario(scenario("", "random-note")).found == ()


def test_timeline_shows_a_repeated_step_only_if_its_message_has_an_effect() -> None:
    def answer(number: int) -> TimelineStep:
        return TimelineStep(
            number, number, "a", Item("receive", "ask"), [Item("send", "yes", peer="b")]
        )

    acts = TimelineStep(3, 3, "b", Item("receive", "yes"), [Item("write", "vote")], cause=2)
    shown, what = select([answer(1), answer(2), acts, answer(4)], [], None, Filter(since_us=0))
    assert [step.number for step in shown] == [1, 2, 3]
    assert what == "all events in the period, without repetition"

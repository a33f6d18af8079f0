"""A long run stores its traffic, CPU work and messages, and its report needs no replay."""

import shutil
from pathlib import Path
from unittest.mock import Mock

import pytest

from chainsim.chain import lookup
from chainsim.chain.browse import search
from chainsim.report.pages.explorer import explorer_of
from chainsim.report.replay.observed import Diverged, Observed, observe
from chainsim.results.storage.run_folder import TRACE, WORK
from chainsim.runs.folder_writing import stored_work
from chainsim.simulation.network import message_sample
from chainsim.simulation.world import World
from scenarios.loader import load
from tests.simulation.runs import BASE
from tests.unit.report.conftest import recorded

pytestmark = pytest.mark.slow

SHORT = BASE.replace('stop = "2500ms"', 'stop = "1s"')
AFTER_A_PAUSE = """
[[workload]]
kind = "transfers"
rate = "20/s"
start = "50s"
stop = "50200ms"
"""


@pytest.fixture(autouse=True)
def _every_run_is_long(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(stored_work, "LONG_BLOCKS", 0)
    monkeypatch.setattr(stored_work, "LONG_MESSAGES", 0)


def record(runs: Path, *settings: str, text: str = SHORT.format(n=4)) -> Path:
    path = runs / "small.toml"
    path.write_text(text, encoding="utf-8")
    return recorded(runs, load(str(path), settings))


def observed_in(folder: Path, *settings: str) -> Observed:
    return observe(load(str(folder / "scenario.toml"), settings), folder)


def drawn(observed: Observed) -> list[tuple[object, ...]]:
    """The drawn messages with their contents."""
    log = observed.messages
    return sorted(
        (f.sent_us, f.type, f.sender, f.receiver, f.ended_us, repr(log.contents[f.content]))
        for f in log.flights.values()
    )


@pytest.mark.parametrize(
    ("text", "settings"),
    [
        (SHORT.format(n=4) + AFTER_A_PAUSE, ()),
        (SHORT.format(n=4) + AFTER_A_PAUSE, ("consensus.protocol=qbft",)),
        (SHORT.format(n=16), ("network.bandwidth=10Mbit/s", "workload[0].stop=600ms")),
    ],
    ids=["pbft", "qbft", "sixteen"],
)
def test_stored_work_equals_that_of_a_replay_and_needs_no_simulation(
    text: str, settings: tuple[str, ...], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # A run that stops early may stop while the last spare reply is on its way.
    folder = record(tmp_path, *settings, "stop_early=false", text=text)
    with monkeypatch.context() as patch:
        patch.setattr(World, "run", Mock(side_effect=AssertionError("the run was repeated")))
        stored = observed_in(folder)
    (folder / WORK).unlink()
    replayed = observed_in(folder)
    assert (stored.is_stored, replayed.is_stored) == (True, False)
    assert drawn(stored) == drawn(replayed) != []
    assert stored.messages.thinning == replayed.messages.thinning
    assert stored.plan == replayed.plan
    assert stored.requests.finalities_us == replayed.requests.finalities_us
    assert stored.timeline.heights == replayed.timeline.heights
    assert stored.workload.sent_bytes == replayed.workload.sent_bytes
    for node in stored.validators:
        assert stored.workload.work[node] == replayed.workload.work[node]
        assert sum(stored.workload.busy[node]) == sum(replayed.workload.busy[node])


def test_run_of_many_days_stores_its_work_however_few_its_blocks(tmp_path, monkeypatch) -> None:
    monkeypatch.undo()
    for days, is_long in ((89, False), (91, True)):
        late = f"workload[1].start={days * 86400}s", f"workload[1].stop={days * 86400 + 1}s"
        text = SHORT.format(n=4) + AFTER_A_PAUSE
        folder = record(tmp_path, f"duration={days * 86400 + 5}s", *late, text=text)
        assert (folder / WORK).exists() == is_long


def test_full_sample_thins_status_messages_first(tmp_path, monkeypatch) -> None:
    whole = observed_in(record(tmp_path, text=SHORT.format(n=4) + AFTER_A_PAUSE))
    others = [flight for flight in drawn(whole) if flight[1] != "status"]
    monkeypatch.setattr(message_sample, "MAX_FLIGHTS", len(whole.messages.flights) - 1)
    thinned = drawn(observed_in(record(tmp_path, text=SHORT.format(n=4) + AFTER_A_PAUSE)))
    assert [flight for flight in thinned if flight[1] != "status"] == others
    senders = {flight[2] for flight in thinned if flight[1] == "status"}
    assert senders == set(whole.validators)
    assert len(others) < len(thinned) < len(whole.messages.flights)


def test_full_sample_keeps_whole_blocks_from_start_to_end(tmp_path, monkeypatch) -> None:
    monkeypatch.setattr(message_sample, "MAX_FLIGHTS", 400)
    observed = observed_in(record(tmp_path, text=BASE.format(n=4)))
    log = observed.messages
    flights = [flight for flight in log.flights.values() if flight.type == "commit"]
    heights = [log.contents[flight.content]["sequence"] for flight in flights]
    every = sorted(set(heights))[1] - 1
    assert observed.is_stored
    assert len(log.flights) <= 400
    assert every > 1
    assert sorted(heights) == sorted([*range(1, observed.summary.height + 1, every)] * 12)


@pytest.mark.parametrize(
    "setting",
    ["network.loss=0.01", "network.transport=tcp", 'faults=[{kind="crash",node="v3",at="1s"}]'],
)
@pytest.mark.usefixtures("without_summary_runs")
def test_run_whose_sample_would_be_wrong_stores_none(setting: str, tmp_path: Path) -> None:
    assert not (record(tmp_path, setting) / WORK).exists()


def test_work_that_is_damaged_or_of_another_run_is_not_used(tmp_path: Path) -> None:
    folder, other = record(tmp_path), record(tmp_path, "seed=2")
    with pytest.raises(Diverged):
        observed_in(folder, "seed=99")
    shutil.copy(folder / WORK, other / WORK)
    assert not observed_in(other).is_stored
    content = (folder / WORK).read_bytes()
    (folder / WORK).write_bytes(content[:-9])
    assert not observed_in(folder).is_stored
    (folder / WORK).write_bytes(content)
    (folder / TRACE).unlink()
    assert not observed_in(folder).is_stored


def test_explorer_scans_the_postings_once_and_reads_no_receipts_for_statements(
    folder: Path, observed: Observed, monkeypatch: pytest.MonkeyPatch
) -> None:
    scans, receipts = Mock(wraps=lookup.postings_by_receipt), Mock()
    monkeypatch.setattr(lookup, "postings_by_receipt", scans)
    monkeypatch.setattr(lookup, "receipts_in_account_blocks", receipts)
    explorer_of(folder, observed.summary, observed.scenario)
    assert (scans.call_count, receipts.call_count) == (1, 0)


def test_explorer_does_not_scan_the_parties_for_each_account(
    folder: Path, observed: Observed, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(search, "_named", scans := Mock(wraps=search._named))
    pages = explorer_of(folder, observed.summary, observed.scenario).pages
    accounts = {page.names[0] for page in pages if page.names[0].startswith("account ")}
    assert accounts
    assert accounts.isdisjoint(call.args[0] for call in scans.call_args_list)

"""``chainsim collect`` finds violations, and doesn't mistake skew or stale copies for one."""

import re
import shutil
import sqlite3
from contextlib import closing
from pathlib import Path

import msgspec
import pytest
import trio
import trio.testing

from chainsim.processes.deployed.collect import ORDERED, Collection
from chainsim.processes.deployed.folder import Folder, Unusable
from chainsim.processes.deployed.history import History
from chainsim.processes.deployed.intents import Order
from chainsim.processes.deployed.submit import operation_of
from chainsim.processes.journal import Journal, Reader
from chainsim.trace.records import Executed, Final, Signed, Submitted
from tests.cases import sized
from tests.unit.cli.printed import invoke
from tests.unit.processes.network import VALIDATORS, Network
from tests.unit.processes.operations import broken, collected, judged

pytestmark = pytest.mark.slow

ACTORS = (*VALIDATORS, "dealer-a", "dealer-b")


async def trade(network) -> None:
    for party in ("dealer-a", "dealer-b", "dealer-a", "dealer-b"):
        assert (await network.pay(party)).code == "OK"
    await trio.sleep(2)


@pytest.fixture(scope="module")
def copies(tmp_path_factory) -> Path:
    """The folders of one network: in ``old`` after four payments, in ``new`` after eight."""
    root, clock = tmp_path_factory.mktemp("copies"), trio.testing.MockClock(autojump_threshold=0)

    async def play(monkeypatch) -> None:
        async with trio.open_nursery() as nursery:
            network = Network(root / "new", nursery, clock, monkeypatch)
            await network.start()
            await trade(network)
            shutil.copytree(network.root, root / "old")
            await trade(network)
            nursery.cancel_scope.cancel()

    with pytest.MonkeyPatch.context() as monkeypatch:
        trio.run(play, monkeypatch, clock=clock)
    return root


def rewrite(network, name: str, change) -> None:
    (path,) = network.folders[name].journals(name)
    entries = list(Reader(path, network.folders[name].spec.declared).more())
    path.unlink()
    journal = Journal(path)
    for entry in entries:
        journal.add(change(entry))
    journal.flush()
    journal.close()


async def test_collect_passes_after_killed_validators_and_a_timed_out_submit(
    network, autojump_clock
) -> None:
    await network.start()
    await trade(network)
    await network.kill("v0", "v1")
    await network.pay(wait_s=1)
    await network.start("v0", "v1")
    await network.submit("dealer-a", None)
    await trio.sleep(3)
    result = judged(network.root)
    assert (result.exit_code, result.height, result.measures.transactions.final) == (0, 5, 5)
    assert {*ORDERED, "liveness"} <= {check.name for check in result.checks if check.judged}
    assert {(node.up, node.executed) for node in result.end.nodes.values()} == {(True, 5)}


@pytest.mark.parametrize("wait_s", [0.5, 60])
async def test_collect_fails_liveness_if_a_request_has_no_result(
    network, autojump_clock, wait_s: float
) -> None:
    await network.start("v0", "v1")
    await network.pay(wait_s=wait_s)
    assert judged(network.root).exit_code == 4


async def test_collect_raises_no_alarm_while_a_payment_is_under_way(
    network, autojump_clock
) -> None:
    await network.start()
    await network.pay()
    with trio.move_on_after(0.015):
        await network.pay()
    result = judged(network.root)
    assert (result.exit_code, result.measures.transactions.final) == (0, 1)


@pytest.mark.parametrize(
    ("name", "by_s"),
    [
        ("v0", -0.4),
        ("v2", 0.4),
        ("dealer-a", 0.4),
        *sized([], [("v0", 0.4), ("v2", -0.4), ("dealer-a", -0.4)]),
    ],
)
async def test_collect_accepts_skew_within_the_clock_error_and_refuses_more(
    network, autojump_clock, name, by_s
) -> None:
    network.set_clock(name, by_s)
    await network.start("v0", "v1", "v2")
    await trade(network)
    assert broken(judged(network.root, error_ms=400)) == []
    with pytest.raises(Unusable, match=f"of {name}.*--clock-error"):
        judged(network.root, error_ms=100)


async def test_collect_passes_when_a_clock_is_set_back(network, autojump_clock) -> None:
    await network.start()
    network.set_clock("v2", -3600)
    await trade(network)
    assert broken(judged(network.root)) == []


@pytest.mark.parametrize(
    ("kind", "field", "check"),
    [(Executed, "header_hash", "agreement"), (Signed, "digest", "true-votes")],
)
async def test_collect_fails_safety_on_an_altered_block_hash_or_vote(
    network, autojump_clock, kind, field: str, check: str
) -> None:
    await network.start("v0", "v1", "v2")
    await trade(network)

    def change(entry):
        is_hit = type(entry) is kind and entry.sequence == 1
        return msgspec.structs.replace(entry, **{field: bytes(32)}) if is_hit else entry

    rewrite(network, "v1", change)
    result = judged(network.root)
    assert (check in broken(result), result.exit_code) == (True, 3)


@pytest.mark.parametrize(
    ("old", "refusal"),
    [
        ("v1", ""),
        ("dealer-a", ""),
        ("v0 v1 v2", "v0, v1, v2 lack"),
        ("v0 v1 v2 v3", "no complete trace has block 5"),
    ],
)
def test_collect_refuses_outdated_node_folders_only_if_too_few_of_them_contain_a_block(
    copies: Path, old: str, refusal: str
) -> None:
    paths = [copies / ("old" if name in old.split() else "new") / name for name in ACTORS]
    if refusal:
        with pytest.raises(Unusable, match=refusal):
            judged(*paths)
    else:
        assert broken(judged(*paths)) == []


def test_collect_names_missing_folders_without_failing_a_check(copies: Path) -> None:
    paths = [copies / "old" / name for name in ("v2", "v3", "dealer-b")]
    found = Collection(paths, 0)
    assert (found.absent, found.unknown) == (["v0", "v1"], ["dealer-a"])
    assert broken(judged(*paths)) == []


def test_trace_file_with_a_torn_tail_is_read_and_a_damaged_one_is_refused(
    copies: Path, tmp_path: Path
) -> None:
    folder = Folder(shutil.copytree(copies / "old/v1", tmp_path / "v1"))
    paths = [folder.path if name == "v1" else copies / "old" / name for name in ACTORS]
    *_, last = (r for r in History(folder, "v1").records() if isinstance(r, Executed))
    (path,) = folder.journals("v1")
    data = path.read_bytes()
    for torn in (data[:-3], data[:-9] + bytes(4096)):
        path.write_bytes(torn)
        assert broken(judged(*paths)) == []
    path.write_bytes(data.replace(last.state_root, last.state_root[::-1]))
    with pytest.raises(Unusable, match=r"00000001\.journal is damaged"):
        judged(*paths)


@pytest.mark.parametrize("pattern", ["trace/*/*", "**/*.[jl]o*"], ids=["journals", "and the count"])
async def test_collect_treats_a_validator_with_a_deleted_trace_as_absent(
    network, autojump_clock, pattern
) -> None:
    await network.start("v0", "v1", "v2")
    await trade(network)
    await network.kill("v2")
    for path in (network.root / "v2").glob(pattern):
        path.unlink()
    await network.start("v2", "v3")
    await trade(network)
    assert Collection([network.root], 0).absent == ["v2"]
    assert broken(judged(network.root)) == []


def cut_before(folder: Path, kind: type, journal: int = -1) -> None:
    """Truncates a journal before its last entry of this kind, as a power cut may."""
    found = Folder(folder)
    path = found.journals(found.id)[journal]
    entries = list(Reader(path, found.spec.declared).more())
    path.unlink()
    with closing(Journal(path)) as shorter:
        for entry in entries[: max(n for n, it in enumerate(entries) if type(it) is kind)]:
            shorter.add(entry)
        shorter.flush()


@pytest.mark.parametrize("names", ["v3", "v2 v3", "v0 v1"])
def test_too_few_validator_traces_leave_availability_unknown(
    copies: Path, tmp_path: Path, names: str
) -> None:
    paths = [copies / "new" / name for name in (*names.split(), "dealer-a", "dealer-b")]
    result = judged(*paths)
    assert result.service.unknown_us > 0.9 * result.service.length_us
    assert not {"availability_ppm", "longest_recovery_us"} & result.market.keys()
    text = collected(tmp_path, *paths)
    assert "availability unknown" in text
    assert text.count("unknown: no trace") > 4 - len(names.split())
    assert "✗" not in text


def test_traces_of_a_quorum_give_the_same_availability_as_all_traces(copies: Path) -> None:
    result = judged(*(copies / "new" / name for name in ACTORS[1:]))
    assert result.market["availability_ppm"] == judged(copies / "new").market["availability_ppm"]


async def test_outdated_copies_of_validator_folders_are_not_reported_as_an_outage(
    network, autojump_clock, tmp_path
):
    await network.start()
    old = [shutil.copytree(network.root / name, tmp_path / "old" / name) for name in ("v0", "v1")]
    await trio.sleep(5)
    await trade(network)
    service = judged(*old, *(network.root / name for name in ACTORS[2:])).service
    assert service.unknown_us > 5_000_000
    assert sum(it.length_us for it in service.outages()) < 100_000


async def test_an_outage_that_some_traces_prove_is_reported(network, autojump_clock) -> None:
    await network.start()
    await network.stop("v2", "v3")
    await trio.sleep(12)
    await network.start("v2", "v3")
    outage = judged(network.root / "v2", network.root / "v3").service.longest_outage()
    assert (outage.length_us // 10**6, outage.explanation) == (12, "no quorum: v2, v3 are down")


async def test_a_stopped_validator_keeps_its_height_and_only_a_killed_one_is_down(
    network, autojump_clock, tmp_path
) -> None:
    await network.start()
    await network.pay()
    await network.stop("v2")
    await network.kill("v3")
    await trio.sleep(5)
    text = collected(tmp_path, network.root)
    assert re.search(r"v2 [a-z ]*1 0 ○ stopped v3 [a-z ]*✗ down", text), text


async def test_reused_reference_counts_as_a_repeat_or_as_refused_if_the_body_differs(
    network, autojump_clock, tmp_path
) -> None:
    await network.start()
    for amount in (1, 1, 1, 2):
        body = f'source = "dealer-a/cash", target = "dealer-b/cash", amount = "{amount}.00 PKR"'
        (network.root / "dealer-a/submissions.jsonl").unlink(missing_ok=True)
        await network.submit("dealer-a", [Order(operation_of("TRANSFER", body), reference="a")])
    await trio.sleep(2)
    result = judged(network.root)
    assert [it.code for block in result.chain for it in block.receipts] == ["OK", *["E_DUP"] * 3]
    assert (result.value_date.on_time, result.value_date.refused) == (1, 1)
    assert "4 final · 1 refused · 2 repeats" in collected(tmp_path, network.root)
    assert any(check.detail.startswith("1 refusals") for check in result.checks)
    with closing(sqlite3.connect(*tmp_path.glob("runs/*/chain.sqlite"))) as chain:
        codes = [code for (code,) in chain.execute("SELECT code FROM receipts ORDER BY height")]
    assert codes == ["OK", "REPEAT", "REPEAT", "E_DUP"]


@pytest.mark.parametrize("journal", [0, -1])
@pytest.mark.parametrize("lost", [Final, Submitted])
def test_truncated_client_trace_file_causes_no_violation(
    copies: Path, tmp_path: Path, lost, journal
) -> None:
    root = shutil.copytree(copies / "new", tmp_path / "net")
    cut_before(root / "dealer-a", lost, journal)
    result = judged(root)
    assert (broken(result), result.measures.transactions.open) == ([], 0)
    assert (result.value_date.on_time, result.value_date.unsettled) == (8, 0)
    text = collected(tmp_path, root)
    assert "traces of dealer-a break off" in text
    assert "elsewhere" not in text


async def test_retransmission_after_a_truncated_trace_is_not_reported_as_clock_skew(
    network, autojump_clock
) -> None:
    await network.start("v0", "v1")
    await network.pay(wait_s=0.5)
    cut_before(network.root / "dealer-a", Submitted)
    await network.start("v2", "v3")
    assert await network.heights(10) == [1] * 4
    await network.submit("dealer-a", None)
    assert Collection([network.root], 100_000).cut_clients == ["dealer-a"]
    assert broken(judged(network.root)) == []


def test_truncated_trace_does_not_excuse_requests_that_are_missing_from_a_client_folder(
    copies: Path, tmp_path: Path
) -> None:
    party = shutil.copytree(copies / "old/dealer-a", tmp_path / "dealer-a")
    cut_before(party, Final)
    text = collected(tmp_path, party, *(copies / "new" / name for name in VALIDATORS))
    assert "of dealer-a that are in no trace. If the copies are complete" in text
    assert "of dealer-b are not judged or counted" in text


@pytest.mark.parametrize(("name", "checkpoint"), [("1.0", 2), ("8.0", 8)])
def test_a_validator_and_a_collected_run_prove_a_payment(copies, tmp_path, name, checkpoint):
    collected(tmp_path, copies / "new")
    proof, genesis = str(tmp_path / "proof.json"), str(copies / "new" / "v1" / "genesis.json")
    [run] = tmp_path.glob("runs/*/chain.sqlite")
    for folder in (copies / "new" / "v0", run.parent):
        _, text = invoke("show", str(folder), name, "--proof", proof)
        assert f"As of block {checkpoint} " in text
        assert "demonstration" not in text
        assert "had executed dealer-" in invoke("verify", proof, "--genesis", genesis)[1]

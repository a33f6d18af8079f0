"""A validator's folder keeps the whole chain, and mistakes with its files are diagnosed."""

import csv
import os
import shutil
from datetime import datetime
from pathlib import Path

import msgspec
import pytest
import trio
import trio.testing

from chainsim.api.browsing import chain_of_validator
from chainsim.api.chains import verify_folder
from chainsim.chain.walk import Walk
from chainsim.cli import main
from chainsim.processes import files
from chainsim.processes.deployed import archiving, backfill
from chainsim.processes.deployed.archive import ARCHIVE, Archive
from chainsim.processes.deployed.collect import Collection
from chainsim.processes.deployed.folder import Folder, Unusable
from chainsim.processes.deployed.keys import renew_node_key
from chainsim.processes.deployed.service import Service, validator_role
from chainsim.processes.deployed.stored_chain import StoredChain
from chainsim.processes.deployed.submit import operation_of
from chainsim.support.exit_codes import Refused
from chainsim.trace.recorder import Recorder
from tests.cases import sized
from tests.unit.chain.edits import overpaid
from tests.unit.cli.printed import invoke
from tests.unit.processes.network import SCENARIO, VALIDATORS, Network

pytestmark = pytest.mark.slow

PAYMENTS = 14
PRUNING = SCENARIO + "disk = { rewrite_after = 1 }\n"


@pytest.fixture(scope="module", params=sized(["pbft"], ["pbft", "qbft"]))
def played(request, tmp_path_factory) -> Path:
    """In ``net``, a network that was killed after pruning; v3 never ran. ``backup`` is older."""
    root, clock = tmp_path_factory.mktemp("played"), trio.testing.MockClock(autojump_threshold=0)
    scenario = PRUNING.replace("window = 4", f'window = 4, protocol = "{request.param}"')
    scenario = scenario.replace("window = 4", "window = 4, limits = { blocks_kept = 1 }")

    async def play(patch) -> None:
        patch.setattr(archiving, "SYNC_S", 1e6)  # only pruning makes the archive durable
        async with trio.open_nursery() as nursery:
            network = Network(root / "net", nursery, clock, patch, scenario)
            await network.start("v0", "v1", "v2")
            for count in range(PAYMENTS):
                if count == 3:
                    shutil.copytree(network.root, root / "backup")
                assert (await network.pay()).code == "OK"
            await trio.sleep(0.1)
            nursery.cancel_scope.cancel()

    with pytest.MonkeyPatch.context() as patch:
        trio.run(play, patch, clock=clock)
    return root


@pytest.fixture
def root(played: Path, tmp_path: Path) -> Path:
    return shutil.copytree(played / "net", tmp_path / "net")


@pytest.fixture
async def network(root, nursery, autojump_clock, monkeypatch) -> Network:
    autojump_clock.jump(100)
    return Network(root, nursery, autojump_clock, monkeypatch)


def heights(path: Path) -> list[int]:
    return [block.header.height for block, _ in Walk(StoredChain(Folder(path))).blocks()]


def archived(path: Path) -> list[int]:
    return Archive(path, Folder(path).spec.declared).heights


def export(path: Path, capsys, format_: str = "csv") -> tuple[int, str]:
    with pytest.raises(SystemExit) as end:
        main(["export", str(path), "--format", format_])
    return end.value.code, " ".join(capsys.readouterr().err.split())


def table(path: Path, name: str) -> list[dict[str, str]]:
    return list(csv.DictReader((path / f"export/{name}.csv").read_text().splitlines()))


def paid(path: Path) -> int:
    """The whole rupees that dealer-d has received, according to the export."""
    opening = Folder(path).spec.genesis.balances
    before = sum(each.amount for each in opening if each.account == "dealer-d/cash")
    rows = [row for row in table(path, "balances") if row["account"] == "dealer-d/cash"]
    return (sum(int(row["amount"]) for row in rows) - before) // 100


def edit(path: Path, old: str, new: str) -> None:
    assert old in path.read_text()
    path.write_text(path.read_text().replace(old, new, 1))


EVERY_BLOCK = list(range(1, PAYMENTS + 1))


def test_export_of_one_killed_validator_is_complete_without_keys_or_traces(root, capsys) -> None:
    shutil.rmtree((path := root / "v1") / "trace")
    for key in path.glob("*.key"):
        key.unlink()
    assert export(path, capsys)[0] == export(path, capsys, "beancount")[0] == 0
    assert [int(row["height"]) for row in table(path, "blocks")] == EVERY_BLOCK
    assert paid(path) == PAYMENTS


@pytest.mark.parametrize("has_gap", [False, True])
def test_a_pruned_validator_without_traces_proves_an_early_payment(root, has_gap) -> None:
    shutil.rmtree((path := root / "v1") / "trace")
    if has_gap:
        data = bytearray((path / ARCHIVE).read_bytes())
        data[200] ^= 1
        (path / ARCHIVE).write_bytes(data)
    proof, genesis = str(root / "proof.json"), str(root / "genesis.json")
    assert invoke("show", str(path), "3.0", "--proof", proof)[0] == 0
    invoke("export", str(root / "v3"), "--format", "genesis", "-o", genesis)
    assert "pays dealer-d 1.00 PKR" in invoke("verify", proof, "--json", "--genesis", genesis)[1]


def test_export_names_a_gap_and_still_gives_the_right_balances(root, capsys) -> None:
    shutil.rmtree((path := root / "v1") / "trace")
    data = bytearray((path / ARCHIVE).read_bytes())
    data[200] ^= 1
    (path / ARCHIVE).write_bytes(data[:-7] + bytes(99))
    code, message = export(path, capsys)
    assert (code, "it lacks 1." in message, paid(path)) == (1, True, PAYMENTS)
    assert [int(row["height"]) for row in table(path, "blocks")] == EVERY_BLOCK[1:]
    assert export(path, capsys, "beancount")[0] == 2
    assert verify_folder(path).problem.height == 1
    with chain_of_validator(path) as chain:
        assert f"lacks 1 of {PAYMENTS} blocks" in repr(chain.account("dealer-d"))
        with pytest.raises(Refused, match=r"lacks block 1\. Use the folder of a validator"):
            chain.at(2)


def test_a_pruned_validator_shows_an_account_as_of_a_block_or_a_real_time(root) -> None:
    with chain_of_validator(root / "v1") as chain:
        [whole] = [each for each in chain.account("dealer-d").statements if each.lines]
        [third] = [each for each in chain.at(3).account("dealer-d").statements if each.lines]
        assert (third.lines, third.closing) == (whole.lines[:3], whole.lines[2].balance)
        began_us = Folder(root / "v1").began_us
        moment = datetime.fromtimestamp((began_us + whole.lines[2].time_us) / 10**6).astimezone()
        assert chain.at(moment.replace(tzinfo=None)).programme().height == 3


@pytest.mark.parametrize("height", [1, PAYMENTS - 4])
def test_forged_postings_in_the_archive_stop_verify_and_export(root, capsys, height) -> None:
    archive = Archive(path := root / "v1", Folder(path).spec.declared)
    assert verify_folder(path, Folder(root / "v0").spec.genesis).complete
    archive.add(overpaid(archive.get(height)))
    archive.sync()
    assert verify_folder(path).problem.height == height
    code, message = export(path, capsys)
    assert (code, f"block {height} is wrong: postings.delta" in message) == (1, True)
    assert not (path / "export").exists()


def test_a_gap_does_not_hide_forged_postings_behind_it(root, capsys) -> None:
    path = root / "v1"
    blocks = [block for block, _ in Walk(StoredChain(Folder(path))).blocks()]
    for name in ("archive", "trace"):
        shutil.rmtree(path / name)
    archive = Archive(path, Folder(path).spec.declared)
    archive.open()
    archive.add(overpaid(blocks[-1]))
    archive.sync()
    assert f"block {PAYMENTS} is wrong" in export(path, capsys)[1]


@pytest.mark.diagonal
@pytest.mark.parametrize("offset", [200, -20])
@pytest.mark.parametrize("name", [str(ARCHIVE), "data/v1/blocks", "data/v1/log"])
def test_verify_reports_a_damaged_file_even_if_another_has_its_blocks(
    root, capsys, name, offset
) -> None:
    data = bytearray((path := root / "v1" / name).read_bytes())
    data[offset] ^= 1
    path.write_bytes(data)
    assert name in verify_folder(root / "v1").problem.message
    with chain_of_validator(root / "v1") as chain:
        assert name in " ".join(chain.account("dealer-d").notes)
    assert export(root / "v1", capsys)[0] == ((name, offset) == ("data/v1/blocks", 200))


def test_verify_tells_of_removed_data_and_of_a_changed_genesis(root) -> None:
    shutil.rmtree(root / "v1/archive")
    assert f"The archive lacks {PAYMENTS} blocks" in str(verify_folder(root / "v1"))
    shutil.rmtree(root / "v1/data")
    assert verify_folder(root / "v1").problem.message.endswith("superblock is missing")
    edit(root / "v0/genesis.json", '"amount": ', '"amount": 1')
    assert "genesis.json was changed" in verify_folder(root / "v0").problem.message
    edit(root / "v0/genesis.json", '"window": ', '"rotation": "daily", "window": ')
    message = verify_folder(root / "v0").problem.message
    assert message.endswith("(rotation), so it may need a later release")


async def test_a_late_validator_fills_its_archive_despite_a_peer_with_forged_blocks(
    network, autojump_clock, monkeypatch
) -> None:
    monkeypatch.setattr(backfill, "PIECE_BYTES", 3000)
    await network.start("v0", "v1", "v2")
    archive = network.services["v0"].archive
    honest = archive.get

    def forged(height: int):
        if (block := honest(height)) is None:
            return None
        receipt = msgspec.structs.replace(block.receipts[0], postings=())
        return msgspec.structs.replace(block, receipts=(receipt,))

    monkeypatch.setattr(archive, "get", forged)
    await network.start("v3")
    await trio.sleep(6)
    assert any(type(each).__name__ == "Installed" for each in network.records("v3"))
    assert heights(network.root / "v3") == archived(network.root / "v3") == EVERY_BLOCK
    assert not any(service.outdated for service in network.services.values())
    await network.stop("v3")
    assert verify_folder(network.root / "v3").complete


async def test_validator_fills_an_archive_gap_that_spans_a_key_rotation(
    network, autojump_clock
) -> None:
    await network.start("v0", "v1", "v2")
    key, _ = renew_node_key(network.folders["v3"])
    body = f'change = "rotate", validator = "v3", public_key = "{key.hex()}"'
    result = await network.submit("v0", operation_of("VALIDATOR_UPDATE", body), "v1", "v2")
    assert result.code == "OK"
    for _ in range(3):
        await trio.sleep(2)
        await network.pay()
    await network.start("v3")
    every_block = list(range(1, (await network.heights(6))[0] + 1))
    assert network.services["v3"].validator.committee.epoch == 1
    path = network.root / "v3"
    assert heights(path) == archived(path) == every_block
    await network.kill("v3")
    for name in ("archive", "trace"):
        shutil.rmtree(path / name)
    assert every_block[-1] in heights(path) != every_block


async def test_missing_block_archive_is_rebuilt_from_the_trace_files(
    network, autojump_clock
) -> None:
    shutil.rmtree((path := network.root / "v0") / "archive")
    assert heights(path) == EVERY_BLOCK
    await network.start("v0")
    assert archived(path) == EVERY_BLOCK


@pytest.mark.parametrize(
    ("owners", "kept", "restarts"),
    [("v*", 0.9, True), ("v*", 0, True), ("*", 0.3, True), ("*", 0.6, False)],
)
async def test_collect_after_a_power_cut_gives_the_chain_and_raises_no_false_alarm(
    network, autojump_clock, owners: str, kept: float, restarts: bool
) -> None:
    for path in network.root.glob(f"{owners}/trace/*/*.journal"):
        is_cut = path.parent.name in VALIDATORS or int(path.stem) > 3
        os.truncate(path, int(path.stat().st_size * (kept if is_cut else 1)))
    if restarts:
        await network.start()
        await network.pay()
        await trio.sleep(2)
    found = Collection([network.root], 100_000)
    result = found.play(found.scenario, Recorder).result
    assert [check for check in result.checks if not check.ok] == []
    assert (found.cut, len(result.chain)) == (["v0", "v1", "v2"], PAYMENTS + restarts)
    judged = {check.name for check in result.checks if check.judged}
    assert ("agreement" in judged, "durability" in judged) == (True, False)


@pytest.mark.parametrize("peers_greet", [True, False], ids=["greeting", "certificates"])
async def test_validator_restored_from_an_old_backup_stops_and_needs_a_new_key(
    network, autojump_clock, played, logged, monkeypatch, peers_greet: bool
) -> None:
    if not peers_greet:  # as in release 0.2.0
        monkeypatch.setattr(Service, "_notes_for", lambda *_: b"")
    shutil.rmtree(network.root / "v1")
    shutil.copytree(played / "backup/v1", network.root / "v1")
    await network.start()
    await trio.sleep(3)
    assert [name for name in VALIDATORS if network.services[name].outdated] == ["v1"]
    assert "vote-log-outdated" in logged.getvalue()
    assert network.services["v1"].validator.ledger.height <= 3
    await network.kill("v1")
    folder = network.folders["v1"]
    with (
        pytest.raises(Unusable, match=r"restored from a backup.*--new-key.*--recover"),
        Service.opened(folder, validator_role(folder)),
    ):
        pass
    assert renew_node_key(folder)[1]


async def test_differing_settings_are_logged_with_both_values(
    network, autojump_clock, logged
) -> None:
    edit(network.root / "v1/scenario.toml", "block_max_txs = 200", "block_max_txs = 7")
    network.folders["v1"] = Folder(network.root / "v1")
    await network.start("v0", "v1", "v2")
    assert "peer=v1 setting=consensus.block_max_txs here=200 there=7" in logged.getvalue()
    assert network.services["v0"].differing == {"v1": ["consensus.block_max_txs"], "v2": []}


def test_a_changed_protocol_or_genesis_is_named_and_the_data_is_left_alone(root) -> None:
    own = Folder(root / "v0").spec.protocol
    other = "qbft" if own == "pbft" else "pbft"
    edit(root / "v0/scenario.toml", f'protocol = "{own}"', f'protocol = "{other}"')
    with pytest.raises(Unusable, match=f'protocol is "{other}", but .* written by "{own}"'):
        validator_role(Folder(root / "v0"))
    edit(root / "v1/genesis.json", '"amount": ', '"amount": 1')
    with pytest.raises(Unusable, match=r"genesis\.json was changed"):
        validator_role(Folder(root / "v1"))


def test_files_are_synced_with_fullfsync_on_platforms_that_have_it(tmp_path, monkeypatch) -> None:
    commands = []
    monkeypatch.setattr("fcntl.F_FULLFSYNC", 51, raising=False)
    monkeypatch.setattr("fcntl.fcntl", lambda _, command: commands.append(command))
    files.replace_file(tmp_path / "file", b"x")
    assert commands == [51, 51]


async def test_deploy_syncs_every_file_and_folder(
    tmp_path, nursery, autojump_clock, monkeypatch
) -> None:
    synced = set()
    monkeypatch.setattr(files, "_sync_descriptor", lambda fd: synced.add(os.fstat(fd).st_ino))
    Network(tmp_path / "a/b/net", nursery, autojump_clock, monkeypatch)
    assert {path.stat().st_ino for path in (tmp_path, *tmp_path.rglob("*"))} <= synced

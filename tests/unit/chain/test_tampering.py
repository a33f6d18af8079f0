"""``verify`` and ``replay --verify`` report edits to a run's stored chain."""

import json
import shutil
import sys
from functools import cache
from pathlib import Path

import msgspec
import pytest
from msgspec.structs import replace

from chainsim import run
from chainsim.api.chains import block_source, verify_folder
from chainsim.chain.comparison import database_difference
from chainsim.chain.state import state_rows
from nodes.ledger.execution import Ledger
from scenarios.support.keys import Keys
from tests.cases import sized
from tests.unit.chain.edits import (
    DERIVED,
    each_edit,
    execute,
    overpaid,
    rewrite,
    tables,
    with_votes,
)
from tests.unit.cli.conftest import chainsim

__all__ = ["chainsim"]

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_signature_verdicts")]

ONE_LEADER = "chainsim.examples.one_leader:OneLeader"
HOTSTUFF = "chainsim.examples.hotstuff:Repaired"


@pytest.fixture(scope="module")
def recorded(tmp_path_factory):
    @cache
    def record(protocol: str) -> Path:
        rotation = {"kind": "rotate-key", "node": "v0", "at": "1s"}
        scenario = {
            "schema": 6,
            "name": "edited",
            "duration": "30s",
            "validators": 4,
            "consensus": {"protocol": protocol, "checkpoint_interval": 2, "window": 4},
            "clients": {"payload_bytes": 5000},
            "workload": [{"kind": "transfers", "rate": "2/s", "stop": "3s"}],
            "faults": [rotation] if protocol in ("pbft", "qbft") else [],
        }
        return run(scenario, out=tmp_path_factory.mktemp("recorded")).folder

    return record


@pytest.fixture
def copy_of(recorded, tmp_path):
    return lambda protocol="pbft": shutil.copytree(recorded(protocol), tmp_path / "runs/edited")


def genesis_of(folder: Path):
    with block_source(folder) as source:
        return source.origin.genesis


def problem_of(folder: Path) -> str:
    return verify_folder(folder).problem.message


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_an_intact_chain_passes_across_a_change_of_membership(copy_of, chainsim, protocol):
    folder = copy_of(protocol)
    done = chainsim("verify", "@last", "--json")
    result = json.loads(done.stdout)
    assert (done.returncode, result["complete"], result["signed"]) == (0, True, True)
    [(height, tip)] = execute(folder, "SELECT max(height), hash FROM blocks")
    assert (result["height"], result["tip"]) == (height, tip)
    [(requests,)] = execute(folder, "SELECT count(*) FROM requests")
    checked = result["checked"]
    assert (checked["votes"], checked["requests"], checked["validator_sets"]) == (
        3 * height,
        requests,
        2,
    )
    assert checked["signed_height"] >= height - 2
    text = chainsim("verify", "edited").stdout
    assert all(part in text for part in ("✓", tip, "derive from the seed"))
    assert max(map(len, text.splitlines())) <= 80


@pytest.mark.parametrize("protocol", sized(["pbft", "raft"], ["pbft", "qbft", "raft", HOTSTUFF]))
def test_each_edit_of_a_chain_table_fails_verification(copy_of, protocol):
    folder = copy_of(protocol)
    names = [name for name in tables(folder) if name not in DERIVED]
    places, junk = (
        sized([0.2], [0, 0.5, 1]),
        sized([b"\xff"], [b"\xff", "", "x", -1, 1.5, "9" * 30]),
    )
    results = [(name, verify_folder(folder)) for name in each_edit(folder, names, places, junk)]
    assert len(results) > 100
    assert [name for name, result in results if result.intact] == []
    assert verify_folder(folder).complete


def test_each_edit_of_a_derived_table_differs_from_a_replay(copy_of, recorded):
    folder = copy_of()
    paths = folder / "chain.sqlite", recorded("pbft") / "chain.sqlite"
    names = [name for name in tables(folder) if name in DERIVED]
    found = [database_difference(*paths, is_same_release=True) for _ in each_edit(folder, names)]
    assert len(found) > 70
    assert all(found)
    execute(folder, "DELETE FROM settlements")
    assert not database_difference(*paths, is_same_release=False)


@pytest.mark.parametrize(
    ("statement", "message"),
    [
        ("UPDATE postings SET delta = 5 WHERE height > 1", "block 5 is wrong: postings.delta"),
        ("UPDATE balances SET amount = 5", "balances.amount (account dealer-a/cash"),
        ("DELETE FROM votes WHERE height = 3", "block 3 is wrong: its certificate must have 3"),
        ("DELETE FROM checkpoints WHERE height = 2", "were stored"),
        ("DROP TABLE origin", "the table origin is missing"),
        ("DROP TABLE state", "the table state is wrong: it was changed or removed"),
        ("DELETE FROM state", "the table state is wrong: it was changed or removed"),
    ],
)
def test_both_commands_report_an_edit_with_their_exit_codes(copy_of, chainsim, statement, message):
    execute(copy_of(), statement)
    done = chainsim("verify", "@last")
    assert done.returncode == 1
    assert message in " ".join(done.stdout.split())
    assert chainsim("replay", "@last", "--verify").returncode == 5


def test_a_replay_compares_verdicts_only_with_those_of_its_own_version(copy_of, chainsim):
    path = copy_of() / "summary.json"
    summary = json.loads(path.read_bytes())
    summary["checks"][0]["ok"] = False
    path.write_text(json.dumps(summary))
    done = chainsim("replay", "@last", "--verify")
    assert (done.returncode, "another verdict of the check agreement" in done.stdout) == (5, True)
    path.write_text(json.dumps(summary | {"version": "0.11.0"}))
    assert chainsim("replay", "@last", "--verify").returncode == 0


def test_an_edited_block_fails_although_all_hashes_were_renewed(copy_of):
    def forge(pairs):
        pairs[4] = overpaid(pairs[4][0]), None
        for index in range(5, len(pairs)):
            block, parent = pairs[index][0], pairs[index - 1][0].header.hash
            pairs[index] = replace(block, header=replace(block.header, parent=parent)), None

    rewrite(folder := copy_of(), forge)
    assert problem_of(folder).startswith("block 5 is wrong: postings.delta")


@pytest.mark.parametrize(
    ("forge", "message"),
    [
        (lambda _, opening: opening, "doesn't match the state root of the last block"),
        (lambda rows, _: rows[1:], "doesn't match the state root of the last block"),
        (lambda rows, _: [("hidden", rows[0][1]), *rows[1:]], "an entry under another kind"),
        (lambda rows, _: [("junk", b"junk"), *rows], "the table state is wrong"),
    ],
)
def test_a_forged_state_fails_although_its_checksum_was_renewed(
    copy_of, monkeypatch, forge, message
):
    folder = copy_of()
    opening = state_rows(Ledger(genesis_of(folder)).trees[0])
    forged = forge(execute(folder, "SELECT * FROM state"), opening)
    monkeypatch.setattr("chainsim.chain.writer.state_rows", lambda _: forged)
    rewrite(folder, lambda _: None)
    assert message in problem_of(folder)


def test_a_certificate_with_one_signer_twice_fails(copy_of):
    folder = copy_of()
    for statement in (
        "ALTER TABLE votes RENAME TO unique_votes",
        "CREATE TABLE votes AS SELECT * FROM unique_votes",
        "DELETE FROM votes WHERE rowid = 2",
        "INSERT INTO votes SELECT * FROM votes WHERE rowid = 1",
    ):
        execute(folder, statement)
    assert problem_of(folder).startswith("block 1 is wrong: its certificate has two votes of")


def test_a_vote_under_a_retired_key_fails(copy_of):
    folder = copy_of()
    retired = Keys(json.loads((folder / "summary.json").read_bytes())["seed"], "ed25519").validator(
        "v0"
    )
    assert retired.public_key == genesis_of(folder).committee.public_key("v0")

    def forge(pairs):
        first, *others = pairs[-1][0].certificate.votes
        vote = replace(first, sender="v0")
        vote = replace(vote, signature=retired.sign(vote.signing_bytes))
        pairs[-1][0] = with_votes(pairs[-1][0], [vote, *others])

    rewrite(folder, forge)
    assert problem_of(folder).endswith("has a vote that v0 did not sign")


@pytest.mark.parametrize(
    ("change", "message"),
    [
        (lambda request: (replace(request, number=99),), "#99 has an invalid signature"),
        (lambda request: (request, request), "is not the decided one"),
    ],
)
def test_a_changed_batch_fails(copy_of, change, message):
    def forge(pairs):
        block = pairs[0][0]
        batch = replace(block.batch, requests=change(block.batch.requests[0]))
        pairs[0][0] = replace(block, batch=batch)

    rewrite(folder := copy_of(), forge)
    assert problem_of(folder).endswith(message)


@pytest.mark.parametrize(
    ("change", "message"),
    [
        (lambda own, _: replace(own, proof=own.proof[:1] * 3), "has two votes of"),
        (lambda own, _: replace(own, state=replace(own.state, reply_root=b"")), "did not sign"),
        (lambda _, later: later, "is that of block 4"),
    ],
)
def test_a_forged_checkpoint_fails(copy_of, change, message):
    def forge(pairs):
        pairs[1][1] = change(pairs[1][1], pairs[3][1])

    rewrite(folder := copy_of(), forge)
    assert problem_of(folder).startswith("block 2 is wrong: its checkpoint")
    assert message in problem_of(folder)


@pytest.mark.parametrize("vote_type", ["", None])
def test_a_chain_stripped_of_its_votes_gets_no_tick_and_fails_with_a_genesis(copy_of, vote_type):
    def strip(pairs):
        pairs[:] = [(with_votes(block, ()), None) for block, _ in pairs]

    rewrite(folder := copy_of(), strip, protocol="raft", vote_type=vote_type)
    alone = verify_folder(folder)
    assert (alone.intact, alone.signed, "✓" in str(alone)) == (True, False, False)
    assert "needs a certificate" in verify_folder(folder, genesis_of(folder)).problem.message


def test_the_given_genesis_must_be_that_of_the_chain(copy_of, chainsim, tmp_path):
    genesis, codes = genesis_of(copy_of()), []
    for content in (genesis, replace(genesis, chain="other"), replace(genesis, validators=()), []):
        (tmp_path / "genesis.json").write_bytes(msgspec.json.encode(content))
        codes.append(chainsim("verify", "@last", "--genesis", "genesis.json").returncode)
    assert codes == [0, 1, 2, 2]


@pytest.mark.parametrize(("protocol", "is_signed"), [(ONE_LEADER, True), (HOTSTUFF, False)])
def test_a_users_protocol_is_verified_without_its_module(copy_of, monkeypatch, protocol, is_signed):
    folder, module = copy_of(protocol), protocol.partition(":")[0]
    monkeypatch.delitem(sys.modules, module)
    result = verify_folder(folder)
    assert (result.complete, result.signed, module in sys.modules) == (True, is_signed, False)
    assert not verify_folder(folder, genesis_of(folder)).complete


def test_evidence_under_unknown_rules_leaves_the_chain_unverified(tmp_path):
    folder = run("evidence-on-record", seed=2, out=tmp_path).folder
    rewrite(folder, lambda _: None, evidence_rules=None)
    result = verify_folder(folder)
    assert (result.intact, result.exit_code, result.unchecked) == (False, 2, ("evidence",))


def test_an_unreadable_chain_exits_with_2(copy_of, chainsim):
    path = copy_of() / "chain.sqlite"
    path.write_bytes(path.read_bytes()[:-100])
    assert chainsim("verify", "@last").returncode == 2
    path.unlink()
    assert chainsim("verify", "@last").returncode == 2


def test_a_long_verification_shows_its_progress(copy_of, chainsim, monkeypatch):
    copy_of()
    monkeypatch.setattr("chainsim.cli.common.output.PROGRESS_NS", 0)
    assert "verified 2 of" in chainsim("verify", "@last", "--json").stderr


def test_padding_is_stored_as_its_length(recorded):
    assert execute(recorded("pbft"), "SELECT max(length(batch)) < 2000 FROM batches") == [(1,)]

"""``show --proof`` proves a transaction or holdings, and ``verify`` trusts only a genesis."""

import json
import re
import shutil
from pathlib import Path

import msgspec
import pytest

import chainsim as api
from chainsim.api.chains import read_genesis
from chainsim.chain.proofs import file
from chainsim.chain.proofs.checking import check_proof
from chainsim.chain.proofs.facts import Unproven
from chainsim.support.text.json_input import with_plain_integers
from scenarios.loader import load_text
from tests.properties.proofs import proof_cases
from tests.stored.runs import QUIET, RUNS

pytestmark = pytest.mark.usefixtures("shared_signature_verdicts")

SIGNED = {"consensus.signatures": "ed25519"}
VERIFY = ("verify", "proof.json", "--genesis", "genesis.json")
CHANGING = """
schema = 6
name = "changing"
duration = "60s"
validators = 4
calendar.start = 2021-03-03
observers = [{ id = "exchange-b", role = "exchange" }]
consensus = { checkpoint_interval = 1, window = 2 }
genesis.include = "market"
faults = [
  { kind = "add-validator", node = "exchange-b", at = "2s" },
  { kind = "remove-validator", node = "v0", at = "5s" },
]
[[workload]]
kind = "script"
[[workload.steps]]
at = "1s"
from = "bank-b"
tx = "ACCOUNT_OPEN"
body = { id = "bank-b/later", owner = "bank-b" }
[[workload.steps]]
at = "10s"
from = "bank-a"
tx = "TRANSFER"
body = { source = "bank-a/cash", target = "bank-b/later", amount = "12.50 PKR" }
[[workload.steps]]
at = "11s"
from = "bank-b"
tx = "PAYMENT_QUEUE"
body = { source = "bank-a/cash", target = "bank-b/later", amount = "1.00 PKR" }
[[workload.steps]]
at = "12s"
from = "mof"
tx = "SERIES_DEFINE"
cosigners = ["sbp"]
[workload.steps.body]
id = "NEW"
instrument = "pib"
issue_date = 2021-03-04
maturity_date = 2024-03-04
coupon = 7.50
denomination = "100000.00 PKR"
issuer_account = "mof/cash"
[[workload.steps]]
at = "13s"
from = "bank-a"
tx = "TRANSFER"
body = { source = "bank-a/bonds", target = "bank-b/later", amount = "5.00 PKR NEW" }
[[workload.steps]]
at = "14s"
from = "pvara"
tx = "FREEZE"
body = { party = "client-1", order = "court 7" }
[[workload.steps]]
at = "14s"
from = "pvara"
tx = "PARTY_BAR"
body = { party = "client-2", order = "decision 9" }
"""


@pytest.fixture(scope="module")
def runs(tmp_path_factory):
    out = tmp_path_factory.mktemp("runs")
    # Without a quorum at its end, the run's last block stays unsigned.
    crashes = [{"kind": "crash", "node": node, "at": "16s"} for node in ("v2", "v3")]
    return {
        "gridlock": api.run("gridlock", {**SIGNED, "faults": crashes}, out=out),
        "changing": api.run(load_text(CHANGING), out=out),
    }


def words(done):
    return " ".join((done.stdout + done.stderr).split())


def proven(chainsim, folder, name):
    """Makes a proof, and returns the sentence of its verification."""
    made = chainsim("show", str(folder), name, "--proof", "proof.json")
    assert made.returncode == 0, words(made)
    chainsim("export", str(folder), "--format", "genesis", "-o", "genesis.json")
    done = chainsim(*VERIFY, "--json")
    assert done.returncode == 0, words(done)
    return json.loads(done.stdout)["sentence"]


@pytest.mark.slow
def test_a_queued_payment_reads_as_paid_only_once_it_has_settled(chainsim, runs):
    folder = runs["gridlock"].folder
    assert "to bank-b/cash had been paid in block 3" in proven(chainsim, folder, "bank-a#1")
    assert "had been cancelled in block 6" in proven(chainsim, folder, "exchange-a#2")
    waiting = proven(chainsim, folder, "bank-b#2")
    assert waiting.startswith("As of block 8 ")
    assert "500.00 PKR from bank-b/cash to bank-a/cash was still queued" in waiting
    assert "paid" not in waiting
    notes = words(chainsim("show", str(folder), "bank-b#2", "--proof", "proof.json"))
    for note in ("out of date", "only a demonstration", "reveals all opening balances"):
        assert note in notes


@pytest.mark.slow
@pytest.mark.parametrize(
    ("party", "is_frozen", "is_barred"),
    [("client-1", True, False), ("client-2", False, True), ("client-3", False, False)],
)
def test_a_holding_is_shown_and_proven_with_the_orders_on_its_owner(
    chainsim, runs, party, is_frozen, is_barred
):
    text = proven(chainsim, runs["changing"].folder, f"{party}/main")
    assert ("was frozen" in text, "was barred" in text) == (is_frozen, is_barred)
    notes = " ".join(runs["changing"].chain.account(f"{party}/main").notes)
    assert ("court 7" in notes, "decision 9" in notes) == (is_frozen, is_barred)


@pytest.mark.slow
def test_a_proof_follows_two_changes_of_membership_and_later_definitions(chainsim, runs):
    folder = runs["changing"].folder
    text = proven(chainsim, folder, "bank-a#1")
    assert "bank-a pays bank-b 12.50 PKR" in text
    assert "3 of 4 validators, after 2 changes" in text
    assert "bank-b/later of bank-b held 12.50 PKR" in proven(chainsim, folder, "bank-b/later")
    assert "the ledger had refused bank-b#2" in proven(chainsim, folder, "bank-b#2")
    assert "asks to transfer 5.00 PKR of NEW to bank-b" in proven(chainsim, folder, "bank-a#2")


@pytest.mark.acceptance
def test_proofs_agree_with_browsing_for_a_series_defined_after_the_genesis(tmp_path):
    settings = {**SIGNED, "consensus.checkpoint_interval": 1}
    assert set(proof_cases(api.run("primary-reorders-bids", settings, out=tmp_path))) == {""}


def edits(value):
    """Yields copies of a JSON value in which one part is changed, removed or repeated."""
    if isinstance(value, dict):
        for key, part in value.items():
            yield {name: other for name, other in value.items() if name != key}
            yield from ({**value, key: edited} for edited in (None, *edits(part)))
    elif isinstance(value, list):
        for index, part in enumerate(value):
            for instead in ([], [part, part], *([edited] for edited in edits(part))):
                yield [*value[:index], *instead, *value[index + 1 :]]
    elif isinstance(value, int):
        yield from (value + 1, -1, 2**70)
    elif value:
        for index in (0, len(value) // 2):
            yield value[:index] + ("B" if value[index] == "A" else "A") + value[index + 1 :]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("run", "name"), [("gridlock", "bank-a#1"), ("gridlock", "bank-b"), ("changing", "bank-a#1")]
)
def test_no_edit_of_a_field_proves_another_fact(chainsim, runs, run, name):
    proven(chainsim, runs[run].folder, name)
    genesis, path = read_genesis(Path("genesis.json")), Path("proof.json")
    fact, rejected = check_proof(file.read_proof(path), genesis), 0
    for edited in edits(json.loads(path.read_text())):
        try:
            proof = msgspec.json.decode(json.dumps(edited), type=file.Proof)
            assert check_proof(proof, genesis) == fact
        except Unproven:
            rejected += 1
        except msgspec.DecodeError:
            continue
    assert rejected > 100


@pytest.mark.slow
def test_another_chains_genesis_is_refused_even_with_the_same_keys(chainsim, runs):
    proven(chainsim, runs["gridlock"].folder, "bank-a#1")
    chainsim("export", str(runs["changing"].folder), "--format", "genesis", "-o", "genesis.json")
    done = chainsim(*VERIFY)
    assert done.returncode == 1
    assert "but the given genesis begins chain" in words(done)
    other = read_genesis(Path("genesis.json"))
    renamed = msgspec.structs.replace(file.read_proof(Path("proof.json")), chain=other.hash)
    with pytest.raises(Unproven, match="no quorum"):
        check_proof(renamed, other)


@pytest.mark.slow
def test_each_refusal_names_its_reason_or_remedy(chainsim, runs, monkeypatch):
    def refusal(*arguments):
        done = chainsim(*map(str, arguments))
        assert done.returncode == 2
        return words(done)

    folder, option = runs["gridlock"].folder, ("--proof", "proof.json")
    proven(chainsim, folder, "bank-a#1")
    assert "would be at block 12" in refusal("show", folder, "sbp#1", *option)
    assert "choose from bank-a#1" in refusal("show", folder, "1", *option)
    assert "not overwritten" in refusal("show", folder, "bank-a", "--proof", "genesis.json")
    inside = folder / "genesis.json"
    assert "elsewhere" in refusal("export", folder, "--format", "genesis", "-o", inside)
    raft = api.run("gridlock", {"consensus.protocol": "raft"}, out="runs").folder
    remedy = "--set consensus.protocol=pbft --set consensus.signatures=ed25519"
    assert remedy in refusal("show", raft, "bank-a#1", *option)
    old = shutil.copytree(RUNS[QUIET], "old")
    assert "before 0.12.0" in refusal("show", old, "dealer-a#1", *option)

    assert "export RUN --format genesis" in refusal("verify", "proof.json")
    text = Path("proof.json").read_text()
    Path("proof.json").write_text(text.replace('"version":1', '"version":3'))
    assert "needs a later chainsim" in refusal(*VERIFY)
    Path("proof.json").write_text(text[:500])
    assert "is damaged" in refusal(*VERIFY)
    monkeypatch.setattr(file, "MAX_BYTES", 100)
    assert "larger than 100 bytes" in refusal(*VERIFY)


@pytest.mark.slow
@pytest.mark.usefixtures("without_summary_runs")
def test_the_templates_last_trade_has_a_proof_while_its_votes_are_in_flight(chainsim):
    chainsim("new", "bill")
    folder = api.run("bill.toml", {"consensus.protocol": "qbft"}, out="runs").folder
    assert "to bank-a/cash had settled" in proven(chainsim, folder, "exchange-a#1")
    allotment = "allotment of 40,000,000.00 PKR of TB-91 to bank-b/cash had settled"
    assert allotment in proven(chainsim, folder, "bank-b#1")


def fully_escaped(text):
    """The same JSON with every character of every string as an escape."""

    def escape(found):
        units = json.loads(found[0]).encode("utf-16-be").hex(" ", 2).upper().split()
        return '"' + "".join(f"\\u{unit}" for unit in units) + '"'

    return re.sub(r'"(?:[^"\\]|\\.)*"', escape, text)


SPELLINGS = {
    "one escape": lambda text: text.replace("chainsim-proof", "chainsim\\u002dproof").encode(),
    "only escapes": lambda text: fully_escaped(text).encode(),
    "escaped slashes": lambda text: text.replace("/", "\\/").encode(),
    "sorted": lambda text: json.dumps(json.loads(text), indent="\t", sort_keys=True).encode(),
    "floats": lambda text: json.dumps(json.loads(text, parse_int=float)).encode(),
    "utf-8-sig": lambda text: text.encode("utf-8-sig"),
    "utf-16": lambda text: text.replace("\n", "\r\n").encode("utf-16"),
}


@pytest.mark.slow
def test_a_proof_and_its_genesis_mean_the_same_in_every_spelling(chainsim, runs):
    sentence = proven(chainsim, runs["gridlock"].folder, "bank-a#1")
    proof, genesis = Path("proof.json").read_text(), Path("genesis.json").read_text()
    for name, spelled in SPELLINGS.items():
        Path("proof.json").write_bytes(spelled(proof))
        if name != "sorted":  # the chain id hashes the genesis in its order
            Path("genesis.json").write_bytes(spelled(genesis))
        done = chainsim(*VERIFY, "--json")
        assert done.returncode == 0, (name, words(done))
        assert json.loads(done.stdout)["sentence"] == sentence
        Path("proof.json").write_bytes(spelled(proof)[:-101])
        assert "is damaged" in words(chainsim(*VERIFY)), name


@pytest.mark.parametrize(
    ("text", "plain"),
    [
        ("[1.0, -2.50e1, 1E+17, 0e0, 300e-2]", "[1, -25, 100000000000000000, 0, 3]"),
        ("[1.5, 01.0, 1., 1e999999999, 1.00000000000000000000000000001]", None),
        (
            '["1.0", "\\" 2.0", "\\\\", 3.0, "cut 4.0',
            '["1.0", "\\" 2.0", "\\\\", 3, "cut 4.0',
        ),
    ],
)
def test_only_whole_numbers_outside_strings_are_rewritten(text, plain):
    assert with_plain_integers(text) == (plain or text)


@pytest.mark.slow
def test_an_exported_genesis_is_ascii(chainsim):
    party = '{ id = "north", name = "Börse", role = "bank" }'
    text = CHANGING.replace("genesis.include", f"genesis.parties = [{party}]\ngenesis.include")
    run = api.run(load_text(text), out="runs")
    proven(chainsim, run.folder, "bank-a#1")
    assert b"B\\u00f6rse" in Path("genesis.json").read_bytes()


@pytest.mark.slow
def test_a_file_of_another_format_is_no_proof_even_if_it_quotes_one(chainsim, runs):
    proven(chainsim, runs["gridlock"].folder, "bank-a#1")
    proof = json.loads(Path("proof.json").read_text())
    other = {**proof, "format": "other", "note": {"format": "chainsim-proof"}}
    Path("proof.json").write_text(json.dumps(other))
    done = chainsim(*VERIFY)
    assert (done.returncode, "is no proof" in words(done)) == (2, True)

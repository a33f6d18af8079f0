"""A proof of holdings shows each token's halt and backing, and no edit can hide either."""

import copy
import datetime
import json
from pathlib import Path

import msgspec
import pytest

import chainsim as api
from chainsim.chain.proofs.checking import check_proof
from chainsim.chain.proofs.facts import ProvenBacking, TokenStatus, Unproven
from chainsim.chain.proofs.file import Proof
from chainsim.chain.proofs.wording import sentence
from scenarios.loader import load_text
from tests.properties.proof_edits import ExecutedChain
from tests.properties.proofs import outsiders_facts

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_signature_verdicts")]

SHORT_OF_GOLD = """
schema = 6
name = "short"
duration = "30s"
validators = 4
calendar.start = 2027-03-01
consensus = { checkpoint_interval = 1, window = 2, signatures = "ed25519" }
steps = [
  { at = "1s", issue = "100 oz GOLD", to = "fund" },
  { at = "2s", issue = "500 oz SILVER", to = "fund" },
  { at = "4s", attest = "50 oz GOLD" },
  { at = "5s", halt = "GOLD", redemptions = "stop" },
  { at = "6s", halt = "NOTE" },
]
[genesis]
include = "none"
currencies = ["USD"]
parties = [
  { id = "mof", role = "ministry", balance = ["1m USD"] },
  { id = "cb", role = "central-bank" },
  { id = "reg", role = "licensor" },
  { id = "vault", role = "vault" },
  { id = "fund", role = "bank", balance = ["1m USD", "100 USD BILL", "100 USD NOTE"] },
]
series = [
  { id = "BILL", instrument = "bill", maturity_date = 2027-06-01 },
  { id = "NOTE", instrument = "bill", maturity_date = 2027-06-01 },
  { id = "GOLD", instrument = "commodity", price = "4000 USD" },
  { id = "SILVER", instrument = "commodity", price = "40 USD" },
]
"""
DAY = datetime.date(2027, 3, 1)
HALF = ProvenBacking(stock=50_000, outstanding=100_000, reported_on=DAY)
FULL = ProvenBacking(stock=500_000, outstanding=500_000, reported_on=DAY)
GOLD_KEYS = [("halted", "GOLD"), ("attestation", "GOLD"), ("supply", "GOLD")]


def executed(text, folder):
    return ExecutedChain(api.run(load_text(text), out=folder), ("GOLD", "fund"))


@pytest.fixture(scope="module")
def chain(tmp_path_factory):
    return executed(SHORT_OF_GOLD, tmp_path_factory.mktemp("runs"))


def checked(proof, chain):
    return check_proof(msgspec.json.decode(json.dumps(proof), type=Proof), chain.genesis)


def without(proof, *keys):
    return {**proof, "entries": [it for it in proof["entries"] if tuple(it["key"]) not in keys]}


def test_both_verifiers_prove_the_halt_and_backing_of_each_token(chain):
    token, holder = chain.proofs[-2:]
    gold = TokenStatus(is_halted=True, is_paused=False, backing=HALF, stops_redemptions=True)
    assert checked(token, chain).fact.tokens == {"GOLD": gold}
    signed = checked(holder, chain)
    assert signed.fact.tokens == {
        "BILL": TokenStatus(is_halted=False, is_paused=False),
        "GOLD": gold,
        "NOTE": TokenStatus(is_halted=True, is_paused=False),
        "SILVER": TokenStatus(is_halted=False, is_paused=False, backing=FULL),
    }
    assert (
        "GOLD was halted, and its redemptions were stopped. "
        "By the vault's last accepted report, of 2027-03-01, it was only 50.00 % "
        "backed, with 50.000 fine ounces of GOLD missing. NOTE was halted. SILVER was not halted. "
        "By the vault's last accepted report, of 2027-03-01, it was fully backed. There was no "
        "halt of BILL."
    ) in sentence(signed)
    tokens = outsiders_facts(holder, chain.genesis)["tokens"]
    assert [id_ for id_, facts in tokens.items() if facts["halted"]] == ["GOLD", "NOTE"]
    assert [id_ for id_, facts in tokens.items() if facts["stops_redemptions"]] == ["GOLD"]
    assert (tokens["GOLD"]["missing"], tokens["GOLD"]["reported_on"]) == (50_000, "2027-03-01")


def forgeries(proof, chain):
    """Yields the proof with each entry on gold removed, emptied, or taken from elsewhere."""
    yield without(proof, *GOLD_KEYS)
    yield {**proof, "version": 1}
    last = max(chain.trees)
    for key in GOLD_KEYS:
        yield without(proof, key)
        true, of_silver = chain.entry(last, key), chain.entry(last, (key[0], "SILVER"))
        earlier = (chain.entry(height, key) for height in chain.trees)
        for entry in (
            {**true, "value": None},
            {**true, "value": of_silver["value"]},
            {**of_silver, "key": key},
            of_silver,
            *(entry for entry in earlier if entry["value"] != true["value"]),
        ):
            forged = copy.deepcopy(without(proof, key))
            forged["entries"].append(entry)
            yield forged


@pytest.mark.parametrize("which", [-2, -1], ids=["token", "holder"])
def test_a_proof_that_hides_a_halt_or_overstates_the_backing_fails(chain, which):
    for forged in forgeries(chain.proofs[which], chain):
        with pytest.raises(Unproven):
            checked(forged, chain)
        assert outsiders_facts(forged, chain.genesis) is None


def test_a_proof_without_the_status_says_that_it_is_silent(chain, chainsim):
    cut = {**without(chain.proofs[-2], ("paused",), *GOLD_KEYS[:2]), "version": 1}
    assert checked(cut, chain).fact.tokens == {"GOLD": None}
    assert "silent" in outsiders_facts(cut, chain.genesis)["tokens"]["GOLD"]
    stored = Path(__file__).parents[2] / "stored/4671fc2"
    files = str(stored / "gold-proof.json"), "--genesis", str(stored / "genesis.json")
    verified = json.loads(chainsim("verify", *files, "--json").stdout)
    assert verified["fact"]["tokens"] == {"GOLD": None}
    assert "The proof is silent on any halt or shortfall of GOLD." in verified["sentence"]


def test_every_proof_of_a_transaction_says_that_it_is_silent(tmp_path):
    sale = 'sell = "1 oz GOLD", from = "fund", to = "buyer", for = "4000 USD"'
    text = SHORT_OF_GOLD.replace('issue = "500 oz SILVER", to = "fund"', sale).replace(
        "parties = [", 'parties = [{ id = "buyer", role = "bank", balance = ["1m USD"] },'
    )
    chain = executed(text, tmp_path)
    trades = []
    for signed in (checked(proof, chain) for proof in chain.proofs):
        if transaction := signed.fact.transaction:
            assert "silent on any halt" in sentence(signed)
            if transaction.type.startswith("DVP"):
                trades.append(signed.fact.tokens)
    assert trades == [{"GOLD": None}] * 3


def test_a_pause_of_the_whole_ledger_is_proven_with_the_token(tmp_path):
    chain = executed(SHORT_OF_GOLD.replace('halt = "NOTE"', 'halt = "ledger"'), tmp_path)
    proof = chain.proofs[-1]
    signed = checked(proof, chain)
    assert signed.fact.tokens["BILL"] == TokenStatus(is_halted=False, is_paused=True)
    text = sentence(signed)
    assert "The whole ledger was paused, and with it every token." in text
    assert "SILVER was not halted separately." in text
    assert "There was no separate halt of BILL" in text
    assert outsiders_facts(proof, chain.genesis)["tokens"]["BILL"]["paused"]
    assert outsiders_facts(without(proof, ("paused",)), chain.genesis) is None
    with pytest.raises(Unproven):
        checked(without(proof, ("paused",)), chain)

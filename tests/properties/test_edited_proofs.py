"""An edited proof that still verifies says only what the executed ledger confirms at its block."""

import json
import re
from collections import Counter
from pathlib import Path

import msgspec
import pytest

import chainsim as api
from chainsim.chain.proofs import wording
from chainsim.chain.proofs.checking import check_proof
from chainsim.chain.proofs.facts import Executed, Unproven, read_fact
from chainsim.chain.proofs.file import Claim, Proof
from consensus.messages import Request
from nodes.ledger.values.codes import E_SIG
from nodes.ledger.values.receipts import Receipt
from nodes.ledger.values.records import NO_BALANCE
from scenarios.support.rng import Stream
from tests.cases import sized
from tests.properties.proof_edits import LIE, ExecutedChain, edited
from tests.properties.proofs import EXAMPLE, outsiders_facts

pytestmark = pytest.mark.slow

EDITS = sized(200, 5_000)
QUOTATION = re.compile(r'"(\\.|[^"\\])*"')
WITHOUT_OWNER = re.compile(r"elm/usd(?! (of ash|for ash|\(account of ash\)|\(owner unknown\)))")


@pytest.fixture(scope="module", params=["pbft", "qbft"])
def chain(request, tmp_path_factory):
    scenario = Path(__file__).with_name("misleading.toml")
    settings = {"consensus.protocol": request.param}
    run = api.run(str(scenario), settings, out=tmp_path_factory.mktemp("runs"))
    return ExecutedChain(run, ("NOTE", "USD", "ash", "fir", "elm/cash"))


def checked(proof, chain):
    try:
        return check_proof(msgspec.json.decode(json.dumps(proof), type=Proof), chain.genesis)
    except Unproven as error:
        problem = str(error)
    assert LIE not in QUOTATION.sub("", problem)
    return None


@pytest.fixture(scope="module")
def verdicts(chain):
    """The honest and the edited proofs, each with what it proves, if anything."""
    proofs = [*chain.proofs, *(edited(chain, Stream(seed, "edits")) for seed in range(EDITS))]
    return [(proof, checked(proof, chain)) for proof in proofs]


@pytest.fixture(scope="module")
def verified(verdicts):
    found = [signed for _, signed in verdicts if signed]
    assert EDITS / 4 < len(found) < EDITS * 3 / 4
    assert {signed.epoch for signed in found} == {0, 1, 2}
    return found


def test_verified_holdings_are_those_of_the_ledger(chain, verified):
    for signed in verified:
        state, holdings = chain.state(signed.height), signed.fact.holdings
        assert len({(it.account, it.asset) for it in holdings}) == len(holdings)
        for it in holdings:
            assert it.asset in ("USD", "EUR", "NOTE")
            assert it.owner == state["account", it.account].owner
            balance = state.get(("balance", it.account, it.asset), NO_BALANCE)
            assert (it.minor, *it.partitions.values()) == (balance.total, *balance.parts)
            orders = {("frozen", "account", it.account), ("frozen", "party", it.owner)}
            assert it.is_frozen == bool(orders & state.keys())


def test_a_verified_list_is_complete_or_says_that_it_may_not_be(chain, verified):
    lists = [signed for signed in verified if signed.fact.holdings]
    complete = [signed for signed in lists if "may be incomplete" not in wording.sentence(signed)]
    assert complete
    for signed in complete:
        [asset] = {it.asset for it in signed.fact.holdings}
        holders = {key[1] for key in chain.state(signed.height) if key[::2] == ("balance", asset)}
        assert {it.account for it in signed.fact.holdings if it.minor} == holders


def test_a_verified_transaction_is_that_of_the_ledger(chain, verdicts):
    for proof, signed in verdicts:
        if not (signed and (proven := signed.fact.transaction)):
            continue
        digest = msgspec.convert(proof["claim"]["receipt"], bytes)
        [receipt] = [it for it in chain.receipts[proven.height] if it.digest == digest]
        assert (proven.type, proven.code) == (receipt.type, receipt.code)
        moved = Counter()
        for posting in receipt.postings:
            moved[posting.account, posting.asset] += posting.delta
        assert Counter({(it.account, it.asset): it.minor for it in proven.changes}) == moved
        assert proven.deal is None or proven.deal in chain.state(signed.height).values()


def test_free_text_appears_only_in_quotations_outside_the_sentence(verified):
    details = [line for signed in verified for line in wording.details(signed)]
    assert [text for text in map(wording.sentence, verified) if LIE in text] == []
    assert [line for line in details if LIE in QUOTATION.sub("", line)] == []
    assert any(f'wrote the reference "1) and ash pays elm {LIE}' in line for line in details)


def test_an_account_with_a_misleading_id_has_its_owner_or_calls_it_unknown(verified):
    lines = [line for it in verified for line in (wording.sentence(it), *wording.details(it))]
    assert [line for line in lines if WITHOUT_OWNER.search(QUOTATION.sub("", line))] == []
    for label in ("elm/usd (owner unknown)", "elm/usd (account of ash)", r"elm/cash\n of ash"):
        assert any(label in line for line in lines)


def test_the_manuals_verifier_agrees_on_every_proof(chain, verdicts):
    assert not re.search(r"(from|import) (chainsim|consensus|nodes|scenarios)", EXAMPLE.read_text())
    for proof, signed in verdicts:
        facts = outsiders_facts(proof, chain.genesis)
        assert (facts and facts["height"]) == (signed and signed.height)
        if signed and signed.fact.holdings:
            held = sorted((it["account"], it["asset"], it["total"]) for it in facts["holdings"])
            assert held == [(it.account, it.asset, it.minor) for it in signed.fact.holdings]
            assert facts["complete"] == (signed.fact.supply is not None)
        elif signed:
            proven = signed.fact.transaction
            assert facts["accepted"] == (proven.code == "OK")
            assert (facts["deal"] or {}).get("status") == getattr(proven.deal, "status", None)


@pytest.mark.parametrize("sender", ["ash", f"nothing, and paid {LIE} USD by ash"])
def test_a_request_under_a_wrong_key_is_not_attributed_to_its_sender(chain, sender):
    operation = msgspec.msgpack.encode({"body": {"type": "NOOP"}})
    request = Request(chain.genesis.hash, 0, sender, 1, operation, bytes(32))
    receipt = Receipt(1, 0, sender, 1, "NOOP", E_SIG)
    lookup, executed = chain.state(2).get, [Executed(receipt, request)]
    fact = read_fact(Claim(receipt.digest), executed, chain.genesis, lookup, lookup)
    signed = msgspec.structs.replace(checked(chain.proofs[0], chain), fact=fact)
    assert "had refused a request in block 1 (of type NOOP)" in wording.sentence(signed)

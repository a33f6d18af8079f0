"""Whatever reports a transaction is true only if that succeeded, or else has no truth value."""

import pytest

import chainsim
from chainsim.testing import cluster

PAID, REFUSED = "1.00 PKR", "900000000.00 PKR"
BATCHES = [([PAID, PAID], True), ([PAID, REFUSED], False), ([REFUSED], False), ([], False)]


def transfers(amounts):
    accounts = {"source": "dealer-a/cash", "target": "dealer-b/cash"}
    return [
        {"reference": f"r{number}", "type": "TRANSFER", "body": accounts | {"amount": amount}}
        for number, amount in enumerate(amounts)
    ]


@pytest.mark.parametrize(("amounts", "is_true"), BATCHES)
def test_the_results_of_a_batch_are_true_only_if_all_succeeded(amounts, is_true):
    party = cluster().party("dealer-a")
    results = party.submit_all(transfers(amounts))
    assert (bool(results), results.ok, bool(party.wait())) == (is_true,) * 3
    assert results == list(results)


def test_results_that_timed_out_are_false():
    c = cluster()
    c.crash("r0", "r1")
    results = c.party("dealer-a", timeout="1s").submit_all(transfers([PAID]))
    assert ([result.code for result in results], bool(results)) == ([None], False)


def test_a_lookup_and_its_payment_have_no_truth_value():
    party = cluster().party("dealer-a")
    party.pay(REFUSED, to="dealer-b", queue=True, reference="queued")
    for lookup in (party.receipt("queued"), party.receipt("unknown")):
        with pytest.raises(TypeError, match=r"\.receipt is not None"):
            bool(lookup)
    with pytest.raises(TypeError, match=r"\.status"):
        bool(party.receipt("queued").payment)


class TruthFollowsCode(chainsim.Check):
    def on_block(self, block):
        if any(bool(receipt) != (receipt.code == "OK") for receipt in block.receipts):
            self.fail("the truth value differs from the code")


def test_the_receipts_of_a_block_are_true_only_if_accepted():
    c = cluster(checks=[TruthFollowsCode])
    c.party("dealer-a").submit_all(transfers([PAID, REFUSED]))
    c.settle()
    assert [bool(receipt) for block in c.chain("r0") for receipt in block.receipts] == [True, False]
    c.check()


@pytest.mark.slow
def test_a_transaction_of_a_stored_chain_has_no_truth_value():
    chain = chainsim.run("quick").chain
    (entry, *_) = chain.block(1).transactions
    for transaction in (entry, chain.transaction(entry.id)):
        with pytest.raises(TypeError, match=r"\.outcome"):
            bool(transaction)

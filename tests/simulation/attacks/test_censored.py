"""The summary says what a censoring leader left out, and loading warns of two lists of targets."""

import pytest

from chainsim.results.values.nodes import Censored
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import summarise
from scenarios.loader import load_text

pytestmark = pytest.mark.slow

TEXT = """schema = 6
name = "censored"
duration = "20s"
validators = 4
consensus.signatures = "fast"
genesis.include = "cash"
[[workload]]
kind = "script"
"""
PAYMENT = """[[workload.steps]]
at = "{}s"
from = "{party}"
tx = "TRANSFER"
body = {{ source = "{party}/cash", target = "dealer-d/cash", amount = "1.00 PKR" }}
"""
STEPS = "".join(
    PAYMENT.format(at_s, party=f"dealer-{letter}")
    for at_s, letter in ((1, "a"), (1, "b"), (12, "c"))
)


def loaded(targets, protocol="pbft", report=None):
    fault = f'faults=[{{kind="byzantine", node="primary", behaviour="censor", {targets}}}]'
    settings = [fault, f"consensus.protocol={protocol}"]
    return load_text(TEXT + STEPS, overrides=settings, report=report)


def fault_line(targets, protocol):
    scenario = loaded(targets, protocol)
    (line,) = summarise(scenario, build(scenario).run(), 0).faults
    return line


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_summary_counts_only_the_requests_that_waited_while_the_censor_led(protocol):
    line = fault_line('transactions=["TRANSFER"]', protocol)
    assert all(it.unexecuted == it.faked == 0 < it.longest_us for it in line.censored)
    assert tuple(Censored(it.party, it.type, it.count, it.accepted) for it in line.censored) == (
        Censored("dealer-a", "TRANSFER", 1, accepted=1),
        Censored("dealer-b", "TRANSFER", 1, accepted=1),
    )
    assert line.censorship == "censored 2 requests: 2 TRANSFER of dealer-a, dealer-b"


@pytest.mark.parametrize(
    ("targets", "text"),
    [
        (
            'clients=["dealer-b"], transactions=["BID"]',
            "censored 1 request: 1 TRANSFER of dealer-b",
        ),
        ('transactions=["TRANSFER"], at="5s"', "censored 1 request: 1 TRANSFER of dealer-c"),
        ('at="5s"', "censored 1 request: 1 TRANSFER of dealer-c"),
        ('transactions=["BID"]', ""),
    ],
)
def test_summary_names_the_party_and_type_that_a_censor_hit(targets, text):
    assert fault_line(targets, "pbft").censorship == text


@pytest.mark.parametrize(
    ("targets", "count"),
    [('clients=["dealer-b"], transactions=["BID"]', 1), ('clients=["dealer-b"]', 0)],
)
def test_fault_with_clients_and_transactions_gets_a_warning(targets, count):
    read = []
    loaded(targets, report=read.append)
    assert sum("faults[0]: clients and transactions are alternatives" in it for it in read) == count

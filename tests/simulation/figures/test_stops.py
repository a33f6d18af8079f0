"""A stop is time in which nobody could be served."""

import pytest

from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import summarise
from scenarios.loader import load_text

pytestmark = pytest.mark.slow

SECOND = 1_000_000
CENSOR = 'kind = "byzantine", behaviour = "censor", clients = ["ash"], node = '


def scenario_of(*faults, protocol="pbft", duration="2m", timeout="4s"):
    """A scenario whose only request is sent at 20 s."""
    text = f"""
    schema = 6
    name = "case"
    duration = "{duration}"
    validators = 4
    consensus = {{ protocol = "{protocol}", signatures = "fast", request_timeout = "{timeout}" }}
    expect.safety = "ignore"
    steps = [{{ at = "20s", pay = "1 EUR", from = "ash", to = "elm" }}]
    faults = [{", ".join("{" + fault + "}" for fault in faults)}]
    [genesis]
    include = "none"
    currencies = ["EUR"]
    parties = [
      {{ id = "ash", role = "bank", balance = ["9 EUR"] }},
      {{ id = "elm", role = "bank" }},
    ]
    """
    return load_text(text, "case")


def one_payment(*faults, **settings):
    scenario = scenario_of(*faults, **settings)
    return summarise(scenario, build(scenario, memoise=True).run(), 0)


def time_down_us(summary):
    return sum(outage.length_us for outage in summary.service.outages())


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_a_censored_wait_is_a_stop_only_while_the_leader_is_replaced(protocol):
    summary = one_payment(CENSOR + '"leader", at = "19s"', protocol=protocol)
    assert summary.measured["longest_wait"].value > 2 * SECOND
    assert time_down_us(summary) < SECOND


@pytest.mark.parametrize("censor", ["v0", "v2"])
def test_a_censor_does_not_hide_the_stop_of_a_leader_that_is_cut_off(censor):
    summary = one_payment(CENSOR + f'"{censor}"', 'kind = "isolate", node = "v0", at = "19s"')
    assert time_down_us(summary) > 4 * SECOND


def test_a_change_of_leader_in_which_no_request_waits_is_not_extended_over_the_fault():
    links = 'kind = "link", node = ["v0", "v1", "v2", "v3"], latency = "40s"'
    summary = one_payment(links + ', at = "10s", for = "1h"', duration="70m", timeout="2s")
    served, idle = summary.service.outages()
    assert served.until_us < idle.from_us
    assert 20 * SECOND < idle.length_us < 120 * SECOND


def test_a_stall_covers_its_fault_although_the_only_request_comes_later():
    scenario = scenario_of(
        'kind = "link", node = "all", loss = "95%", at = "10s", for = "5m"', duration="20m"
    )
    service = build(scenario, memoise=True, needs=frozenset({"service"})).run().service
    assert service.measured.outages()[0].from_us < 11 * SECOND < service.outages()[0].from_us

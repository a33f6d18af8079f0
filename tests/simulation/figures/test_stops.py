"""A stop is time in which nobody could be served, and a fault that no request met can hide one."""

import pytest

from chainsim.cli.write_and_run.variation_table import _median_cells
from chainsim.report.comparison.differences import _figure_rows
from chainsim.report.pages.tables import figures, key_figures
from chainsim.report.wording.summary.figure_texts import figure_rows
from chainsim.results.judging.named_checks import named_complaints
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import summarise
from chainsim.studies.planning.variation import measure
from scenarios.loader import load_text

pytestmark = pytest.mark.slow  # the report imports Bokeh, which the quick tests lack

SECOND = 1_000_000
CENSOR = 'kind = "byzantine", behaviour = "censor", clients = ["ash"], node = '


def scenario_of(*faults, protocol="pbft", duration="2m", timeout="4s", limits=""):
    """A scenario whose only request is sent at 20 s."""
    text = f"""
    schema = 6
    name = "case"
    duration = "{duration}"
    validators = 4
    consensus = {{ protocol = "{protocol}", signatures = "fast", request_timeout = "{timeout}" }}
    expect.safety = "ignore"
    expect.metric = [{limits}]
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


def test_a_stall_in_which_a_request_waits_in_vain_covers_its_fault():
    fault = 'kind = "link", node = "all", loss = "95%", at = "10s", for = "5m"'
    assert one_payment(fault, duration="20m").service.outages()[0].from_us == 10 * SECOND


@pytest.mark.parametrize(("at", "is_bound"), [("15s", False), ("40s", True)])
def test_uptime_is_an_upper_bound_only_beside_a_fault_that_no_request_met(at, is_bound):
    fault = f'kind = "link", node = "all", latency = "50ms", at = "{at}", for = "20s"'
    summary = one_payment(fault, limits='"uptime_ppm < 500000"')
    [limit] = (line for line in summary.expectations if line.name == "metric uptime_ppm")
    assert limit.got == "1000000"
    assert limit.shown.got.startswith("an upper bound of 100 %, which is") == is_bound
    texts = (
        *named_complaints(summary, scenario_of(fault), ["uptime_ppm < 500000"]),
        *_median_cells("uptime_ppm", [[measure(scenario_of(fault), ())]]),
        figure_rows(summary)["service"],
        key_figures(summary)[0].label,
        " ".join(number.label for number in figures(summary)),
        str([*_figure_rows([summary, summary])]),
    )
    assert {"upper bound" in text for text in texts} == {is_bound}

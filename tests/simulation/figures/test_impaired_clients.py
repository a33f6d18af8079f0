"""A fault of one client is no outage of the network, and hides none."""

import pytest

from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import summarise
from tests.simulation.figures.service_runs import SECOND, impaired, run
from tests.simulation.markets.market_day import pay, scenario, script

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_runs")]

PROTOCOLS = pytest.mark.parametrize("protocol", ["pbft", "qbft", "raft"])
DROP = 'kind = "mangle", from = "a", drop = true'
NO_REPLIES = 'kind = "mangle", to = "a", type = "reply", drop = true'
DELAY = 'kind = "mangle", from = "a", delay = "40s"'
RARE_LOSS = f"{DROP}, probability = 0.001"
DEAD_LEADER = 'kind = "crash", node = "v0"'


def payment(*faults, protocol="pbft", settings=()):
    """The summary of a run in which a pays at 10 s, under faults from 5 s to 35 s."""
    case = scenario(
        script(pay("10s", "a", "b", "1.00 EUR")),
        *(f'{{ {it}, at = "5s", until = "35s" }}' for it in faults),
        duration="2m",
        settings=(f"consensus.protocol={protocol}", "workload[0].start=2s", *settings),
    )
    return summarise(case, build(case).run(), 0)


def lost_s(summary):
    return {it.id: round(it.cut_off_us / SECOND) for it in summary.service.clients}


@pytest.mark.diagonal
@PROTOCOLS
@pytest.mark.parametrize(
    ("fault", "seconds"),
    [
        (DROP, 30),
        (NO_REPLIES, 30),
        ('kind = "mangle", from = "a", corrupt = "operation"', 30),
        (f"{DROP}, sequence = 1", 25),
        (DELAY, 25),
        ('kind = "link", to = "a", latency = "40s"', 25),
        ('kind = "link", from = "a", loss = 0.9999', 25),
        ('kind = "flapping", from = "a", down = "40s", up = "1s"', 25),
    ],
)
def test_a_fault_on_the_links_of_one_client_is_its_own_downtime(protocol, fault, seconds):
    summary = payment(fault, protocol=protocol)
    assert (impaired(summary), lost_s(summary)) == ([], {"a": seconds})


@pytest.mark.parametrize("fault", [RARE_LOSS, f'{DROP}, type = "commit"'])
def test_a_client_that_is_served_in_time_has_no_downtime(fault):
    assert lost_s(payment(fault)) == {}


@pytest.mark.diagonal
@pytest.mark.parametrize("own", [RARE_LOSS, NO_REPLIES])
@pytest.mark.parametrize("shared", [DEAD_LEADER, 'kind = "mangle", type = "commit", drop = true'])
def test_a_fault_of_the_only_active_client_hides_no_outage(own, shared):
    [expected], [found] = (payment(shared, *it).service.outages() for it in ((), (own,)))
    assert found.explanation == expected.explanation
    assert found.length_us == pytest.approx(expected.length_us, abs=SECOND // 2)


@pytest.mark.diagonal
@PROTOCOLS
@pytest.mark.parametrize(
    "fault",
    [
        'kind = "mangle", type = "request", drop = true',
        'kind = "mangle", type = "reply", drop = true',
        'kind = "isolate", nodes = ["treasury", "cb", "vault", "a", "b", "c"]',
    ],
)
def test_a_fault_of_every_client_is_an_outage(protocol, fault):
    [outage] = payment(fault, RARE_LOSS, protocol=protocol).service.outages()
    assert outage.from_us == 5 * SECOND
    assert 30 * SECOND <= outage.length_us < 35 * SECOND


def test_random_loss_of_all_clients_datagrams_is_an_outage():
    fault = 'kind = "mangle", type = "reply", drop = true, probability = 0.9999'
    assert [it.state for it in impaired(payment(fault, RARE_LOSS))] == ["stalled"]


def test_the_backlog_of_a_blocked_client_is_no_saturation():
    fault = '{ kind = "mangle", from = "dealer-a", drop = true, at = "1s", for = "15s" }'
    assert impaired(run(fault, "genesis.policies.request_window = 1", rate="10/s")) == []


def test_lost_replies_to_one_client_saturate_no_tcp_link():
    assert impaired(payment(NO_REPLIES, settings=["network.transport=tcp"])) == []


def test_the_back_off_of_a_client_after_its_own_fault_is_no_outage():
    case = scenario(
        script(pay("10s", "a", "b")),
        '{ kind = "isolate", node = "a", at = "5s", until = "20m" }',
        duration="30m",
        settings=["consensus.view_change_timeout=30s"],
    )
    assert impaired(summarise(case, build(case).run(), 0)) == []


@pytest.mark.parametrize("change", ['latency = "10s"', "loss = 0.5"])
def test_a_bad_link_of_one_client_does_not_excuse_the_wait_of_others(change):
    own = f'{{ kind = "link", from = "dealer-a", {change}, at = "1s", for = "15s" }}'
    shared = '{ kind = "mangle", type = "reply", drop = true, at = "5s", for = "10s" }'
    [outage] = run(f"{own}, {shared}").service.outages()
    assert outage.length_us == pytest.approx(10 * SECOND, abs=SECOND)

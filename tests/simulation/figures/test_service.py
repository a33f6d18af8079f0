"""The service timeline of small scenarios, against figures that follow from their settings."""

import msgspec
import pytest

from chainsim.report.wording.outcome.verdict import verdict
from chainsim.results.values.service.periods import Period, Service, overlay
from chainsim.results.values.service.reasons import Reason
from chainsim.results.values.service.triggers import Trigger
from chainsim.support.text.quantities import seconds
from tests.simulation.figures.service_runs import SECOND, impaired, run

HOUR = 3600 * SECOND


@pytest.mark.slow
def test_a_city_blackout_lowers_availability_even_if_the_clients_are_down_too():
    summary = run(
        '{ kind = "crash", node = "city:karachi", at = "32m", for = "4h" }',
        'cities = ["karachi"]',
        'consensus.status_interval = "10m"',
        'expect.metric = [{ name = "longest_recovery", op = "<=", value = "2h" }]',
        rate="12/h", stop="5h", duration="5h",
    )  # fmt: skip
    market = summary.settlement.market
    assert summary.exit_code == 1
    assert market["longest_recovery_us"] == pytest.approx(4 * HOUR, abs=10 * SECOND)
    assert market["availability_ppm"] == pytest.approx(200_000, abs=500)
    assert 4 * HOUR in {client.down_us for client in summary.service.clients}
    assert "no service for 4 h from 32 min (no quorum: v0, v1, v2, v3 are down)" in verdict(summary)


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_waiting_for_a_long_block_interval_is_no_outage(protocol):
    settings = f'consensus.protocol = "{protocol}"', 'consensus.block_interval = "15s"'
    summary = run("", *settings, rate="1/s", stop="60s", duration="2m")
    assert summary.settlement.market["availability_ppm"] == 1_000_000


@pytest.mark.slow
def test_a_crash_of_the_primary_costs_a_retransmission_and_a_time_out():
    [period] = impaired(run('{ kind = "crash", node = "v0", at = "5s" }', stop="12s"))
    assert (period.state, period.cause) == ("changing-leader", "v0 is down")
    assert period.from_us == pytest.approx(5 * SECOND, abs=SECOND // 3)
    assert period.length_us == pytest.approx(4 * SECOND, abs=SECOND // 2)


def with_a_far_validator(tmp_path, protocol, fault):
    """Six of seven validators are in one city, and the last is a round trip of 400 ms away."""
    pings = tmp_path / "pings.csv"
    pings.write_text(
        "from,to,round_trip_ms\nislamabad,karachi,2\nislamabad,far,400\nkarachi,far,400"
    )
    return run(
        fault,
        f'network.latency = {{ file = "{pings}" }}',
        f"cities = {[*['islamabad'] * 6, 'far']}",
        f'consensus.protocol = "{protocol}"\nconsensus.request_timeout = "500ms"',
        rate="20/s", stop="3500ms", n=7,
    )  # fmt: skip


@pytest.mark.slow
@pytest.mark.parametrize(("protocol", "down_ms"), [("pbft", 1000), ("qbft", 550), ("raft", 1100)])
def test_a_change_of_leader_is_an_outage_although_a_far_link_could_explain_its_length(
    tmp_path, protocol, down_ms
):
    fault = '{ kind = "crash", node = "primary", at = "3s" }'
    period = impaired(with_a_far_validator(tmp_path, protocol, fault))[0]
    assert period.state == "changing-leader"
    assert period.length_us == pytest.approx(1000 * down_ms, rel=0.3)


@pytest.mark.slow
def test_leader_pause_shorter_than_the_timeout_still_counts_as_an_outage(tmp_path):
    fault = '{ kind = "pause", node = "v0", at = "3s", for = "300ms" }'
    [period] = impaired(with_a_far_validator(tmp_path, "pbft", fault))
    assert period.cause == "v0 is paused"
    assert period.until_us == pytest.approx(3_350_000, abs=50_000)


@pytest.mark.slow
def test_an_outage_that_ends_after_the_duration_is_a_lower_bound():
    faults = '{ kind = "crash", node = "v0", at = "4s" }'
    summary = run(faults, 'consensus.request_timeout = "30s"', stop="6s", duration="20s")
    assert summary.service.length_us == 20 * SECOND
    outage = summary.service.longest_outage()
    assert (outage.until_us, outage.is_over) == (20 * SECOND, False)
    assert outage.length == "at least 16 s"


@pytest.mark.slow
def test_full_disks_lose_the_quorum_and_the_attempted_rounds_are_counted():
    faults = '{ kind = "full", nodes = ["v2", "v3"], at = "5s" }'
    summary = run(faults, 'consensus.protocol = "qbft"', stop="8s", n=5)
    cause = "v2, v3 are out of disk space"
    reason = Reason("validators-out", ("v2", "v3"), (0,), ("out of disk space",) * 2)
    assert impaired(summary) == [Period("no-quorum", 5 * SECOND, 60 * SECOND, cause, reason)]
    assert (summary.view_changes, summary.view_changes_attempted) == (0, 4)  # 2 + 4 + 8 + 16 s
    assert summary.settlement.market["unrecovered"]


@pytest.mark.slow
def test_a_quorum_lost_after_the_last_payment_lowers_availability_for_the_rest_of_the_run():
    summary = run('{ kind = "crash", nodes = ["v1", "v2"], at = "15s" }', stop="2s")
    assert summary.settlement.market["availability_ppm"] == 250_000


@pytest.mark.slow
def test_a_silent_validator_does_not_count_towards_the_quorum():
    faults = """{ kind = "byzantine", node = "v3", behaviour = "silent" },
        { kind = "pause", node = "v2", at = "10s", for = "5s" }"""
    cause = "v2 is paused; v3 is silent"
    repair = Trigger(15 * SECOND, "repair", fault=1)
    reason = Reason("validators-out", ("v2", "v3"), (0, 1), ("paused", "silent"), ended_by=repair)
    assert impaired(run(faults, stop="2s")) == [
        Period("no-quorum", 10 * SECOND, 15 * SECOND, cause, reason)
    ]


@pytest.mark.slow
def test_a_flapping_link_that_the_quorum_needs_causes_an_outage_each_time_it_is_down():
    faults = """{ kind = "crash", node = "v3", at = "3s" },
        { kind = "flapping", from = "v1", down = "5s", up = "1s", at = "3s" }"""
    summary = run(faults, 'consensus.protocol = "qbft"', rate="1/s")
    lost = [it.from_us // SECOND for it in impaired(summary) if it.state == "no-quorum"]
    assert lost[:3] == [3, 9, 15]
    [liveness] = [check for check in summary.checks if check.name == "liveness"]
    last_s = int(liveness.detail.partition("last at ")[2].split()[0])
    assert last_s % 6 in (2, 3)
    assert last_s >= summary.virtual_time_us // SECOND - 5


@pytest.mark.slow
def test_a_client_that_is_cut_off_does_not_lower_availability():
    summary = run('{ kind = "isolate", node = "dealer-a", at = "2s", for = "15s" }', stop="5s")
    assert impaired(summary) == []
    assert [str(client) for client in summary.service.clients] == ["dealer-a cut off 15 s"]


@pytest.mark.slow
def test_lost_replies_are_a_stall_although_blocks_are_decided():
    faults = '{ kind = "mangle", type = "reply", drop = true, at = "2s", for = "20s" }'
    [outage] = run(faults, stop="5s").service.outages()
    assert outage.origin.state == "stalled"
    assert 20 * SECOND <= outage.length_us < 29 * SECOND


@pytest.mark.slow
@pytest.mark.parametrize(
    ("setting", "cause"),
    [
        ('cpu.execute = "100ms"', "the CPU of v"),
        ("consensus.block_max_txs = 1\nnetwork.latency = { kind = 'constant', value = '30ms' }",
         "blocks are full"),
    ],
)  # fmt: skip
def test_load_of_twice_the_capacity_is_reported_as_saturation_and_not_as_an_outage(setting, cause):
    """100 requests take about 10 s, and are late from a wait of 2.1 s, which occurs at 4.2 s."""
    summary = run("", setting, 'consensus.protocol = "qbft"', rate="20/s", stop="5s")
    [period] = impaired(summary)
    assert (period.state, period.cause[: len(cause)]) == ("saturated", cause)
    assert period.length_us == pytest.approx(6 * SECOND, abs=2 * SECOND)
    assert summary.settlement.market["longest_recovery_us"] == 0


@pytest.mark.slow
@pytest.mark.parametrize(
    ("slow", "protocol", "reason"),
    [
        ("0123", "qbft", Reason("queue-full", ("v0", "v1", "v2", "v3"), subject="CPU")),
        ("3", "pbft", Reason("blocks-full", subject="block_max_txs")),  # A quorum does without it.
    ],
)
def test_saturation_names_all_machines_that_limit_the_rate_and_no_others(slow, protocol, reason):
    cpus = ('{ execute = "200ms" }' if number in slow else "{}" for number in "0123")
    validators = ", ".join(f'{{ id = "v{k}", cpu = {cpu} }}' for k, cpu in enumerate(cpus))
    settings = [f'consensus.protocol = "{protocol}"']
    if protocol == "pbft":
        settings += (
            "consensus.block_max_txs = 1",
            "consensus.window = 2",
            "consensus.checkpoint_interval = 1",
        )
        settings.append("network.latency = { kind = 'constant', value = '30ms' }")
    summary = run("", *settings, rate="40/s", stop="3s", n=f"[{validators}]")
    reasons = {period.reason for period in impaired(summary) if period.state == "saturated"}
    assert reasons == {reason}


@pytest.mark.parametrize(
    ("cause", "kind"),
    [
        ("", "none"),
        ("v0 is down", "recorded"),
        ("first election, and 2 elections failed", "first-election"),
        ("requests are sent again and validators catch up", "recovering"),
    ],
)
def test_a_stored_period_without_a_reason_keeps_its_cause_and_gets_a_kind(cause, kind):
    stored = {"state": "stalled", "from_us": 0, "until_us": 1, "cause": cause}
    period = msgspec.convert(stored, Period)
    assert (period.cause, period.reason.kind) == (cause, kind)


def test_a_timeline_cell_shows_an_outage_much_shorter_than_the_cell():
    periods = overlay([Period("serving", 0, 1000)], [Period("no-quorum", 260, 261)])
    states = Service(tuple(periods)).worst_states(8, 2000)
    assert states == ["serving", "no-quorum", "serving", "serving", None, None, None, None]


@pytest.mark.parametrize(
    ("count", "text"),
    [(599, "599 s"), (725, "12 min 5 s"), (16_320, "4 h 32 min"), (10**6, "11 d 14 h")],
)
def test_long_times_print_in_larger_units(count, text):
    assert seconds(count * SECOND) == text


@pytest.mark.slow
def test_back_off_of_ordered_links_after_a_cut_is_named_as_the_cause():
    clients = '"sbp", "dealer-a", "dealer-b", "dealer-c", "dealer-d"'
    faults = f'{{ kind = "isolate", nodes = [{clients}], at = "1s", for = "1800ms" }}'
    fast = (
        'consensus.request_timeout = "100ms"\nconsensus.block_interval = "10ms"\n'
        'network.latency = { kind = "constant", value = "1ms" }'
    )
    cut, period = impaired(run(faults, fast, 'network.transport = "ordered"', stop="1300ms"))
    assert (period.state, period.cause) == ("stalled", "connections recover after a fault")
    assert 2_800_000 <= period.from_us < period.until_us <= 3_900_000
    assert (cut.until_us, cut.cause) == (
        2_800_000,
        "all clients are cut off from validators that they need",
    )
    kinds = [period.reason.kind for period in impaired(run(faults, fast, stop="1300ms"))]
    assert kinds == ["clients-cut-off", "recovering"]

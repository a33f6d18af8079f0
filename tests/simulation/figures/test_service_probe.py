"""The figures of service describe the network under its faults, even if the run was idle."""

import json

import pytest
from msgspec import UNSET

import chainsim
from chainsim.report.wording.summary.figure_texts import figure_rows
from chainsim.results.values.service.periods import OUTAGE_STATES
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import summarise
from chainsim.runs.follow_ups.needs import NOTHING, for_summary
from chainsim.runs.follow_ups.service import monitor
from chainsim.testing import CheckFailed, cluster
from tests.cases import sized
from tests.options import load_text
from tests.unit.cli.printed import brief_words

pytestmark = pytest.mark.slow

SECOND = 1_000_000
MARKET = """
schema = 6
name = "probed"
duration = "40s"
validators = 4
consensus.signatures = "fast"
faults = {faults}
{traffic}
[genesis]
include = "none"
currencies = ["EUR"]
parties = [
  {{ id = "cb", role = "central-bank" }},
  {{ id = "ash", role = "bank", balance = ["1m EUR"] }},
  {{ id = "elm", role = "bank", balance = ["1m EUR"] }},
]
"""
PAYMENT = '{ at = "3s", pay = "1 EUR", from = "ash", to = "elm" }'
SPARSE = f"steps = [{PAYMENT}]"
STEADY = 'workload = [{ kind = "transfers", rate = "4/s", arrivals = "even", stop = "39s" }]'
DEAD_LEADER = "crash node=primary at=10s for=20s"
DEAD_BACKUP = "crash node=v2 at=10s for=20s"
QBFT = "consensus.protocol=qbft"


def scenario_of(*faults, traffic=SPARSE, settings=()):
    return load_text(MARKET.format(faults=json.dumps(faults), traffic=traffic), overrides=settings)


def probed(*faults, **parts):
    scenario = scenario_of(*faults, **parts)
    return build(scenario, memoise=True, needs=for_summary(scenario)).run()


def down_s(result):
    return result.metrics["time_down"] / SECOND


@pytest.mark.parametrize(
    ("protocol", "fault"),
    [
        ("pbft", DEAD_LEADER),
        ("pbft", "mangle type=checkpoint drop=true at=10s for=20s"),
        ("pbft", "byzantine nodes=v0,v1 behaviour=veto transactions=TRANSFER at=10s for=20s"),
        ("pbft", "diverge nodes=v1,v2 at=10s"),
        ("qbft", "flapping node=v1 down=8s up=7s at=5s for=30s"),
        *sized(
            [],
            [
                ("pbft", "byzantine node=v0 behaviour=silent at=10s for=20s"),
                ("qbft", DEAD_BACKUP),
                ("besu", DEAD_BACKUP),
            ],
        ),
    ],
)
def test_an_idle_run_has_the_downtime_that_a_steady_load_meets(protocol, fault):
    settings = [f"consensus.protocol={protocol}", "expect.safety=ignore"]
    loaded = scenario_of(fault, traffic=STEADY, settings=settings)
    met_s = down_s(build(loaded, memoise=True, needs=NOTHING).run())
    assert met_s > 3
    assert down_s(probed(fault, traffic="", settings=settings)) == pytest.approx(met_s, 0.1, 1.5)


@pytest.mark.diagonal
@pytest.mark.parametrize("traffic", [SPARSE, STEADY], ids=["sparse", "steady"])
@pytest.mark.parametrize(
    "fault",
    [
        DEAD_BACKUP,
        "crash node=ash at=10s for=20s",
        "isolate nodes=ash,elm at=10s for=20s",
        "byzantine node=v0 behaviour=censor at=10s for=20s",
    ],
)
def test_a_spare_validator_or_the_trouble_of_some_parties_costs_no_uptime(fault, traffic):
    assert down_s(probed(fault, traffic=traffic)) < 0.4


def test_the_outage_of_a_city_spares_the_monitor():
    cities = [
        f"validators[{index}].city={'london' if index else 'frankfurt'}" for index in range(4)
    ]
    cities += [f"genesis.parties[{index}].city=london" for index in range(3)]
    result = probed("crash node=city:frankfurt at=10s for=20s", settings=cities)
    assert down_s(result) == pytest.approx(4, abs=0.3)


def test_the_probe_changes_neither_the_digest_nor_the_waits():
    scenario = scenario_of(DEAD_LEADER, traffic=SPARSE.replace("3s", "20s"))
    plain, full = (build(scenario, needs=needs).run() for needs in (NOTHING, for_summary(scenario)))
    assert plain.service.probe is UNSET is not full.service.probe
    assert (plain.digest, plain.service.periods) == (full.digest, full.service.periods)
    assert plain.metrics["longest_wait"] == full.metrics["longest_wait"] > 4 * SECOND


def test_a_sample_predicts_the_outages_of_a_long_fault(monkeypatch):
    fault, settings = "crash node=v2 at=10s for=200s", [QBFT, "duration=4m"]
    sampled = probed(fault, settings=settings).service.measured
    monkeypatch.setattr(monitor, "SAMPLE", 10**6)
    whole = probed(fault, settings=settings).service.measured
    assert sampled.recurring
    assert not whole.recurring
    assert sampled.down_us == pytest.approx(whole.down_us, rel=0.02)
    assert sampled.outage_count == pytest.approx(whole.outage_count, abs=2)
    assert list(sampled.strip(12)) == list(whole.strip(12))


def test_recurring_outages_count_only_in_opening_hours_and_add_up_in_python():
    settings = [QBFT, "duration=24h", "calendar.hours=09:00-17:00"]
    run = chainsim.run(scenario_of("crash node=v2 at=16:00 for=3h", traffic="", settings=settings))
    down_us = run.summary.figures["time_down"]
    assert 0.8 < down_us / (3600 * SECOND) < 0.95
    assert sum(run.outages["length_us"]) == pytest.approx(3 * down_us, rel=0.01)


def test_an_outage_that_the_end_cuts_off_has_its_whole_length():
    result = probed("crash node=primary at=39s")
    longest, down = (result.measures.figures[name] for name in ("longest_recovery", "time_down"))
    assert (longest.at_least, down.at_least) == (False, False)
    assert down.value < SECOND < 4 * SECOND <= longest.value


@pytest.mark.parametrize(
    "traffic", [SPARSE, STEADY.replace("39s", "40s")], ids=["sparse", "steady"]
)
def test_a_limit_holds_although_the_run_ends_in_one_of_many_short_outages(traffic):
    limits = ["--limit=longest outage <= 3s", "--limit=time down <= 31s"]
    result = probed("crash node=v2 at=10s", traffic=traffic, settings=[QBFT, *limits])
    assert result.service.measured.periods[-1].state == "changing-leader"
    assert result.ok


def test_a_triggered_fault_begins_when_it_did_in_the_run():
    traffic = SPARSE.replace("3s", "25s")
    result = probed("crash node=v0 when=executed when.node=v3 for=10s", traffic=traffic)
    [outage] = result.service.probe.outages()
    assert 25 * SECOND < outage.from_us < 26 * SECOND


def test_a_fault_that_picks_a_message_by_height_counts_only_in_the_run():
    result = probed("mangle type=pre-prepare sequence=2 drop=true at=0s for=30s")
    assert down_s(result) == 0


def test_the_probe_has_the_validators_that_the_run_had():
    steps = f'steps = [{PAYMENT}, {{ expel = "v4" }}]'
    fault, settings = "crash node=v4 at=20s for=15s", [QBFT, "validators=5"]
    assert down_s(probed(fault, settings=settings)) > 10
    assert down_s(probed(fault, traffic=steps, settings=settings)) == 0


def test_lossy_links_are_probed_without_a_fault():
    assert down_s(probed(settings=["network.loss=45%"])) > 0
    assert probed().service.probe is UNSET


@pytest.mark.parametrize(
    ("settings", "requests"),
    [
        (["network.loss=2%"], monitor.SHORT_SAMPLE),
        (["network.loss=2%", "--limit=uptime >= 99%"], 80),
        (["network.loss=30%"], 80),
    ],
    ids=["copes", "limited", "struggles"],
)
def test_a_sample_of_losses_ends_early_only_if_the_network_copes_and_no_limit_needs_it(
    settings, requests, monkeypatch
):
    monkeypatch.setattr(monitor, "RANDOM_SAMPLE", 80)
    monkeypatch.setattr(monitor, "SHORT_SAMPLE_MESSAGES", 1_000)
    sent, send = [], monitor.Monitor._send
    monkeypatch.setattr(monitor.Monitor, "_send", lambda *given: sent.append(send(*given)))
    probed(traffic="", settings=[*settings, "duration=1h"])
    assert len(sent) == requests + 1


def test_traffic_lengthens_a_partitions_outage_by_at_most_two_intervals_of_status():
    result = probed("partition groups=v0,v1/v2,v3 at=5s for=6s", traffic=STEADY)
    probed_us = result.service.probe.down_us
    assert 6 * SECOND <= probed_us < result.service.of_network.down_us <= probed_us + 2 * SECOND


def test_the_opening_says_that_the_requests_missed_an_outage():
    missed = chainsim.run(scenario_of(DEAD_LEADER))
    met = chainsim.run(scenario_of(DEAD_LEADER, traffic=STEADY))
    assert missed.summary.service.has_missed_outages
    assert not met.summary.service.has_missed_outages
    assert (
        "A steady user would have found the service down for 4.02 s from 00:00:10; this run's "
        "requests met none of that."
    ) in brief_words(missed.summary, missed.scenario)


@pytest.mark.usefixtures("without_trials")
def test_every_output_has_the_outages_of_an_overload_and_of_a_later_crash(tmp_path):
    spike = 'workload = [{ kind = "transfers", rate = "60/s", start = "3s", stop = "6s" }]'
    settings = ["duration=2m", "cpu.execute=100ms", "--limit=time down <= 14s"]
    scenario = scenario_of("crash node=leader at=80s for=10s", traffic=spike, settings=settings)
    run = chainsim.run(scenario, out=tmp_path)
    service, down_us = run.summary.service, run.summary.figures["time_down"]
    assert down_us == service.down_us + service.probe.down_us > 14 * SECOND > service.down_us
    assert run.exit_code == 1
    stopped = [row for row in run.service.rows() if row["state"] in OUTAGE_STATES]
    assert sum(row["length_us"] for row in stopped) == sum(run.outages["length_us"]) == down_us
    assert chainsim.open_run(run.folder).outages.rows() == run.outages.rows()


def test_an_interrupted_run_has_no_probe_and_says_so():
    scenario = scenario_of(DEAD_LEADER)
    simulation = build(scenario, needs=for_summary(scenario))
    simulation.world.run(20 * SECOND)
    summary = summarise(scenario, simulation.finish("interrupted"), 0)
    assert summary.service.probe is UNSET
    assert "uptime 100.00 % (as met by requests)" in figure_rows(summary)["service"]


def test_a_later_outage_never_raises_the_uptime():
    first, later = (f"--fault=crash nodes=v1,v2 at={at} for=5s" for at in ("5s", "10m"))
    one, both = (probed(settings=faults).metrics for faults in ([first], [first, later]))
    assert both["time_down"] > one["time_down"]
    assert both["uptime_ppm"] == one["uptime_ppm"] < 900_000


def test_the_kit_probes_only_for_a_limit_on_the_service():
    net = cluster(4)
    net.submit("payment")
    net.settle()
    net.crash(net.leader)
    net.run_for("20s")
    assert net.result().service.probe is UNSET
    with pytest.raises(CheckFailed, match="longest outage"):
        net.check("longest outage <= 1s")
    net.check("longest outage <= 10s")


def test_a_limit_on_the_cost_of_faults_runs_the_comparison():
    traffic = SPARSE.replace("3s", "12s")
    settings = ["--limit=value held up <= 0 EUR", "calendar.held_up_after=1s"]
    run = chainsim.run(scenario_of(DEAD_LEADER, traffic=traffic, settings=settings))
    assert (run.exit_code, run.summary.figures["value_held_up"]) == (1, 100)


@pytest.mark.usefixtures("without_trials")
def test_a_short_overload_in_a_file_gets_a_longer_load():
    load = 'workload = [{ kind = "transfers", rate = "80/s", stop = "2s", ordered = false }]'
    result = probed(traffic=load, settings=["cpu.sign=20ms", "--limit=p99 < 5s"])
    [served] = result.measures.tables.loads
    assert (served.keeps_up, result.exit_code) == (False, 1)
    assert served.probed_us > served.length_us

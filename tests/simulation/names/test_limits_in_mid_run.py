"""The test kit judges the run so far, and saves a failed limit with its run."""

import pytest

import chainsim
from chainsim.results.judging.named_checks import named_complaints
from chainsim.testing import CheckFailed, cluster
from chainsim.testing.failure_reports import kept_runs
from chainsim.testing.trio_tests.network import make_network

pytestmark = pytest.mark.slow

TEXT = """
schema = 6
name = "limits"
duration = "120s"
validators = 4
workload = [{ kind = "requests", rate = "1/s", start = "1s", stop = "20s" }]
"""


def with_outage(**fields):
    kit = cluster(scenario=TEXT)
    kit.crash("v0", "v1", at="10s", **fields)
    return kit


def test_uptime_in_mid_run_is_a_share_of_the_time_so_far():
    kit = with_outage(for_="5s")
    kit.run_for("30s")
    figures = kit.result().measures.figures
    down_us = figures["time_down"].value
    assert down_us >= 5_000_000
    assert figures["uptime_ppm"].value == pytest.approx(1_000_000 - down_us / 30, abs=1)


def test_an_open_outage_has_lasted_until_now():
    kit = with_outage()
    kit.run_for("12s")

    def complaints(limit):
        return "".join(named_complaints(kit.result(), kit.scenario, [limit]))

    assert complaints("longest outage >= 2s") == ""
    unknown = "got at least 2 s; an outage is still going on, so the figure is not yet known"
    for limit in ("longest outage > 3s", "longest outage <= 11s", "time down <= 2s"):
        assert complaints(limit).endswith(unknown)
    assert complaints("longest outage <= 1s").endswith("2 s, which is at least 1 s too long")


def test_a_limit_from_the_file_is_named_by_its_label():
    kit = cluster(scenario=TEXT + 'expect.metric = ["longest outage <= 1s"]')
    kit.crash("v0", "v1", at="10s", for_="5s")
    kit.run_for("30s")
    with pytest.raises(CheckFailed, match="expected longest outage: wanted <= 1s"):
        kit.check()


def test_a_network_judges_the_scenarios_uptime_over_its_whole_duration():
    def finished(text):
        network = make_network(scenario=text)
        network.crash("v0", "v1", at="10s", for_="5s")
        network.finish()
        return network.result()

    plain, limited = finished(TEXT), finished(TEXT + 'expect.metric = ["uptime >= 90%"]')
    assert (limited.digest, limited.service.periods) == (plain.digest, plain.service.periods)
    down_us = limited.metrics["time_down"]
    assert down_us >= 5_000_000
    assert limited.metrics["uptime_ppm"] == pytest.approx(1_000_000 - down_us / 120, abs=1)


def test_the_saved_run_fails_the_same_limit(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    kit = with_outage(for_="5s")
    kit.run_for("30s")
    with pytest.raises(CheckFailed) as failure:
        kit.check("safety", "uptime >= 95%")
    text = kept_runs.kept(kit)
    assert "chainsim replay" in text
    assert text.endswith("breaks uptime.")
    (saved,) = tmp_path.glob("runs/limits*/scenario.toml")
    (line,) = [it for it in chainsim.run(saved).summary.expectations if not it.ok]
    assert f"got {line.shown.got}" in str(failure.value)
    kit.run_for("1s")
    assert kit.scenario.expect.metric == ()


def test_no_replay_is_offered_if_it_would_excuse_the_limit(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    kit = cluster(scenario=TEXT)
    kit.run_for("5s")
    with pytest.raises(CheckFailed):
        kit.check("height >= 15")
    text = kept_runs.kept(kit)
    assert "chainsim replay" not in text
    assert text.endswith("would judge the limit differently.")

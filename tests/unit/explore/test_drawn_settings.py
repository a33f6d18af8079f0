"""Sweeps draw every setting, or the manual says why they don't."""

from __future__ import annotations

import re

from msgspec.structs import asdict

from chainsim.explore.generate.delays import STEPS_PER_TIMEOUT
from chainsim.explore.generate.model import model_of
from chainsim.explore.sweep.strategies import drawn
from scenarios.loader import load
from scenarios.schema import ClientSettings
from tests.docs.pages import ROOT

TABLES = ("consensus", "network", "cpu", "disk", "clients")


def settings(scenario):
    tables = {table: asdict(getattr(scenario, table) or ClientSettings()) for table in TABLES}
    return {f"{table}.{name}": it for table in TABLES for name, it in tables[table].items()}


def test_each_setting_is_either_randomised_in_sweeps_or_documented_as_fixed():
    base = load("explore-base", ["consensus.protocol=qbft", "explore.small_limits=1.0"])
    own, varied = settings(base), set()
    for strategy in ("swarm", "aimed"):
        for seed in range(30):
            scenario = drawn(base, strategy, model_of(base), seed)
            varied |= {name for name, value in settings(scenario).items() if value != own[name]}
    page = (ROOT / "chainsim/explore/README.md").read_text(encoding="utf-8")
    table = page.partition("| not drawn | reason |")[2].partition("\n\n")[0]
    explained = {
        name for row in table.splitlines()[2:] for name in re.findall("`(.+?)`", row.split("|")[1])
    }
    assert set(own) - varied - {"consensus.status_interval"} == explained


def test_random_delays_include_fsyncs_both_faster_and_slower_than_a_round_trip():
    base = load("explore-protocol", ["consensus.protocol=raft"])
    runs = [drawn(base, "aimed", model_of(base), seed) for seed in range(40)]
    ratios = [run.disk.fsync / (2 * run.network.latency.high) for run in runs]
    assert min(ratios) < 0.1 < 2 < max(ratios)
    longest_us = max(max(run.disk.fsync, run.network.latency.high) for run in runs)
    assert longest_us == base.consensus.view_change_timeout // STEPS_PER_TIMEOUT

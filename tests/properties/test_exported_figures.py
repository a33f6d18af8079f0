"""Every wait has one start, and each figure of waits and settlements follows from its table."""

import json
from collections import Counter
from itertools import product

import pytest

import chainsim
from chainsim.chain.export.tables import write_tables
from scenarios.support.rng import Stream
from tests.cases import sized
from tests.properties import exported_figures as exported
from tests.properties.governed_markets import governed_market
from tests.properties.moving_markets import moving_market
from tests.properties.verb_markets import draw_market

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore")]

LONG_OUTAGE_US = 8_000_000
"""No step of these markets is prompt if it takes this long."""


def generated_market(seed: int) -> dict:
    """A market of one of three generators, in which all, some or none of the verbs keep ``at``."""
    draw = Stream(seed, "exported figures")
    if seed % 3 == 2:
        market = draw_market(draw.below(10**6))
        document = market.scenario | {"faults": market.faults}
        steps = document["workload"][-1]["steps"]
    else:
        document = (moving_market, governed_market)[seed % 3](draw.below(10**6))
        steps = document["steps"]
    steps.sort(key=lambda step: "tx" in step)  # A verb after a transaction would need its time.
    first, *others = (step for step in steps if "tx" not in step)
    untimed_percent = (100, 100, 50, 0)[seed % 4]
    for verb in others:
        if draw.below(100) < untimed_percent:
            verb.pop("at", None)
            verb.pop("wait", None)
        if draw.below(2):  # Otherwise a refused settlement is void, and in no total.
            verb.pop("expect_code", None)
    if draw.below(2):
        validators = document["validators"]
        nodes = ["v1", "v2"] if validators == 4 else [node["id"] for node in validators[:3]]
        length = draw.pick(("10s", "20s", "10m"))
        outage = {"kind": "crash", "nodes": nodes, "at": first["at"], "for": length}
        document["faults"] = [*document["faults"], outage]
    return document


def reported_totals(money: dict) -> Counter:
    totals = Counter()
    columns = {"due", *exported.COLUMN_OF.values()}
    for name in ("totals", "payers", "payees"):
        for line, column, unit in product(money[name], columns, ("count", "value")):
            totals[name, line["asset"], line["party"], column, unit] += line[column][unit]
    return totals


def check_starts(requests: list[dict], settlements: list[dict], service: list[dict]) -> None:
    for row in requests:
        parts_us = [row[f"{part}_us"] for part in exported.PARTS]
        assert min(parts_us) >= 0
        assert sum(parts_us) == row["wait_us"] >= max(row["outage_us"], row["uncounted_us"])
        assert row["due_us"] <= row["start_us"]
        if row["final_us"]:
            assert row["wait_us"] == row["final_us"] - row["start_us"]
    starts = {(row["source"], row["start_us"]) for row in requests}
    for row in settlements:
        if row["kind"] in ("transfer", "mint", "burn") and row["delay_us"]:
            assert (row["source"], row["settled_us"] - row["delay_us"]) in starts
            assert row["waited_us"] == row["delay_us"]
    # A standstill counts for every step behind it. Replies that are under way still arrive.
    for row, period in product(requests, service):
        if period["state"] == "no-quorum" and row["final_us"]:
            from_us = max(row["due_us"], period["from_us"])
            stopped_us = min(row["final_us"], period["until_us"]) - from_us
            if stopped_us > LONG_OUTAGE_US:
                assert row["wait_us"] - row["uncounted_us"] > 0.9 * stopped_us, row


@pytest.mark.parametrize("seed", sized(range(3), range(100)))
def test_figures_of_waits_and_settlements_follow_from_the_exported_tables(seed, tmp_path):
    run = chainsim.run(chainsim.load(generated_market(seed)), out=tmp_path)
    write_tables(run.folder / "chain.sqlite", tmp_path)
    requests, settlements, obligations, service = (
        exported.read_table(tmp_path, name)
        for name in ("requests", "settlements", "obligations", "service")
    )
    requests = [row for row in requests if row["outcome"] != "not-due"]
    figures = exported.wait_figures(requests) | exported.delay_figures(settlements, obligations)
    assert {name: run.summary.figures.get(name) for name in figures} == figures
    summary = json.loads((run.folder / "summary.json").read_bytes())
    assert reported_totals(summary["settlements"]) == exported.settlement_totals(settlements)
    slowest = run.chain.find("slowest").transactions
    assert max(entry.wait_us for entry in slowest) == figures["longest_wait"]
    check_starts(requests, settlements, service)

"""The summary's row of a steady load follows from the exported table of requests, by the manual."""

import csv
import math
import statistics
from fractions import Fraction
from pathlib import Path

import pytest

from chainsim.chain.export.tables import write_tables
from chainsim.runs.folder_writing.recorded import run_recorded
from chainsim.runs.follow_ups.needs import NOTHING
from scenarios.support.rng import Stream
from tests.cases import sized
from tests.options import api_load

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore")]

SECOND, HOUR = 10**6, 3600 * 10**6
LIMITS = (
    "cpu.execute=20ms",
    "genesis.policies.request_window=3",
    "consensus.block_max_txs=1",
    "network.bandwidth=1Mbit",
)
"""Each lowers the capacity to some dozens of transactions a second, so that overload is cheap."""
FAULTS = (
    "crash node=primary at=2s for=3s",
    "crash nodes=v1,v2 at=0s for=4s",
    "crash nodes=v1,v2 at=4s for=5s",
    "crash nodes=v1,v2 at=3s",
    "crash node=bank-a at=2s for=6s",
    "partition groups=bank-b at=3s for=7s",
    "byzantine node=primary behaviour=silent at=2s",
    "byzantine node=primary behaviour=equivocate at=3s",
)


def generated_test(seed: int) -> tuple[str, list[str], int, int]:
    """A market, its settings, and the rate and the seconds of its load."""
    draw = Stream(seed, "served load")
    market = "programme" if seed % 5 == 4 else "sandbox"
    settings = [draw.pick(LIMITS), "consensus.signatures=fast", "stop_early=true"]
    settings.append(f"workload[0].arrivals={draw.pick(('even', 'random'))}")
    settings.append(f"consensus.protocol={draw.pick(('pbft', 'pbft', 'qbft'))}")
    if seed % 3:
        settings.append(f"--fault={draw.pick(FAULTS)}")
    rate = draw.between(3, 12) if seed % 2 else draw.between(40, 90)
    return market, settings, rate // 2 if market == "programme" else rate, draw.between(3, 6)


def lowest_backlog(rows: list[dict], since_us: int, until_us: int) -> int:
    def backlog(at_us: int) -> int:
        due = sum(row["due_us"] + row["client_down_us"] <= at_us for row in rows)
        return due - sum(row["final_us"] <= at_us for row in rows)

    falls_us = [row["final_us"] for row in rows if since_us < row["final_us"] < until_us]
    return min(map(backlog, (since_us, *falls_us)))


def served_without_verdict(rows: list[dict], rate: int, period: tuple[int, int], is_random: bool):
    """The pace of the results if a backlog built up, and otherwise their count."""
    start_us, stop_us = period
    quarter_us = (stop_us - start_us) // 4
    early = lowest_backlog(rows, start_us + quarter_us, start_us + 2 * quarter_us)
    late = lowest_backlog(rows, stop_us - quarter_us, stop_us)
    grows = late - early > 2 + early // 10 + (3 * math.isqrt(late) if is_random else 0)
    first, last = (pick(rows, key=lambda row: row["final_us"]) for pick in (min, max))
    span_us = last["final_us"] - first["final_us"] + first["outage_us"]
    pace = Fraction((len(rows) - 1) * HOUR, span_us)
    if grows and pace < Fraction(98, 100) * rate * 3600:
        return pytest.approx(pace, rel=0.01)
    return round(len(rows) * HOUR / (stop_us - start_us))


def recomputed(
    rows: list[dict], rate: int, period: tuple[int, int], changes_us: list[int], is_random: bool
) -> dict:
    """The row's figures; the verdict and the rate only if every request has a result."""
    waits_us = sorted(row["finality_us"] for row in rows if row["finality_us"] is not None)
    row = {f"p{n}": waits_us[math.ceil(Fraction(n * len(waits_us), 100)) - 1] for n in (50, 95, 99)}
    row["refused"] = sum(it["outcome"] == "final" and it["code"] != "OK" for it in rows)
    if any(it["outcome"] != "final" for it in rows):
        return row
    start_us, stop_us = period
    drained_us = max(it["final_us"] for it in rows)
    since_us = max([start_us, *(at_us for at_us in changes_us if at_us < drained_us)])
    keeps_up, growth = trend(rows, since_us, stop_us)
    growing = []  # The verdict and the backlog of each client whose latency grew.
    for client in {row["client"] for row in rows}:
        own = [row for row in rows if row["client"] == client]
        verdict, own_growth = trend(own, since_us, stop_us)
        if own_growth and len(own) >= 30:
            growing.append((verdict, len(own) * own_growth / (1 + own_growth)))
    verdicts = {keeps_up, *(verdict for verdict, _ in growing)}
    if False in verdicts:
        queued = sum(backlog for _, backlog in growing)
        share = 1 / (1 + growth) if growth else 1 - queued / len(rows)
        return row | {"keeps_up": False, "served": pytest.approx(rate * 3600 * share, abs=1)}
    if None in verdicts:
        served = served_without_verdict(rows, rate, period, is_random)
        return row | {"keeps_up": None, "served": served}
    served = round(len(rows) * HOUR / (stop_us - start_us))
    return row | {"keeps_up": True, "served": served}


def trend(rows: list[dict], since_us: int, stop_us: int) -> tuple[bool | None, float]:
    """The verdict on some requests, and the growth of their latency in seconds per second."""
    span_us = stop_us - since_us
    thirds = [[], [], []]
    for it in rows:
        if it["due_us"] >= since_us:
            latency_us = it["final_us"] - it["due_us"] - it["client_down_us"]
            thirds[3 * (it["due_us"] - since_us) // span_us].append(latency_us)
    if span_us < 2 * SECOND or not all(thirds):
        return None, 0
    first, second, last = map(statistics.median_low, thirds)
    lower = min(first, second)
    if last > 1.5 * lower and last > lower + span_us / 100:
        is_steep = min(second - first, last - second) >= span_us / 6
        return False if is_steep else None, max(0, last - first) / (2 * span_us / 3)
    return None if 8 * last > span_us else True, 0


@pytest.mark.parametrize("seed", sized((0, 1, 19), range(36)))
def test_row_of_the_load_follows_from_the_exported_requests(seed, tmp_path):
    market, settings, rate, seconds = generated_test(seed)
    test = api_load(market, [f"--rate={rate}", f"--duration={seconds}s", *settings])
    # The requests of a longer load are not exported.
    summary = run_recorded(test, tmp_path, "off", needs=NOTHING)
    write_tables(Path(summary.run_dir, "chain.sqlite"), tmp_path)
    with (tmp_path / "requests.csv").open(encoding="utf-8-sig", newline="") as file:
        table = list(csv.DictReader(file))
    last_type, lag_us = ("DVP_SETTLE", SECOND) if market == "programme" else ("TRANSFER", 0)
    rows = [row for row in table if row["source"] == "workload[0]" and row["type"] == last_type]
    for row in rows:
        row.update({name: int(row[name]) if row[name] else None for name in row if "_us" in name})
    period = SECOND + lag_us, (1 + seconds) * SECOND + lag_us
    load, figures = summary.load.steady[0], summary.figures
    reported = {name: figures[f"load_{name}"] for name in ("p50", "p95", "p99")}
    reported |= {"served": figures.get("load_throughput"), "keeps_up": load.keeps_up}
    reported["refused"] = load.refused
    assert (load.offered_per_hour, load.length_us) == (rate * 3600, seconds * SECOND)
    faults = [fault for fault in summary.faults if fault.began]
    changes_us = [at_us for it in faults for at_us in (it.from_us, it.until_us) if at_us]
    is_random = "workload[0].arrivals=random" in settings
    expected = recomputed(rows, rate, period, changes_us, is_random)
    assert {name: reported[name] for name in expected} == expected

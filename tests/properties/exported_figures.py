"""Recomputes waits, delays and totals of settlements from a run's CSV files, by the manual.

It imports nothing from chainsim. All markets have one currency, and no credit.
"""

import csv
import math
from collections import Counter
from fractions import Fraction
from pathlib import Path

PARTS = ("held", "client_down", "window", "client_cpu", "pool", "consensus", "reply")
COLUMN_OF = {"on-time": "on_time", "late": "late", "open": "open"}
COLUMN_OF |= dict.fromkeys(("failed", "unpaid", "unsold"), "failed")


def read_table(folder: Path, name: str) -> list[dict]:
    """The rows of an exported table, with times and amounts as numbers or None."""
    with (folder / f"{name}.csv").open(encoding="utf-8-sig", newline="") as file:
        rows = list(csv.DictReader(file))
    for row in rows:
        for column, cell in row.items():
            if column.endswith("_us") or column in ("amount", "quantity"):
                row[column] = int(cell) if cell else None
    return rows


DAILY = ("DAY_OPEN", "FX_FIX", "PRICE_FIX", "VAULT_ATTEST")


def _percentile(values: list[int], percent: int) -> int:
    return sorted(values)[math.ceil(Fraction(percent * len(values), 100)) - 1]


def wait_figures(requests: list[dict]) -> dict[str, int | None]:
    """The figures that follow from the requests that were due."""
    timed = [row for row in requests if row["finality_us"] is not None]
    finalities = [row["wait_us"] - row["uncounted_us"] for row in timed]
    business = [row for row in requests if row["type"] not in DAILY] or requests
    assert {row["type"] for row in timed} <= {row["type"] for row in business}
    waits = [row["wait_us"] for row in business if row["outcome"] not in ("executed", "no-result")]
    are_final = all(row["outcome"] == "final" for row in timed)
    return {
        "finality_p50": _percentile(finalities, 50),
        "finality_p99": _percentile(finalities, 99),
        "finality_max": max(finalities),
        "finality_mean": sum(finalities) // len(finalities) if are_final else None,
        "submit_to_final_p50": _percentile(waits, 50),
        "submit_to_final_p99": _percentile(waits, 99),
        "longest_wait": max(row["wait_us"] for row in requests),
        "transactions_offered": len(requests),
        "transactions_final": sum(row["outcome"] == "final" for row in requests),
        "transactions_in_outages": sum(row["outage_us"] > 0 for row in requests),
    }


def delay_figures(settlements: list[dict], obligations: list[dict]) -> dict[str, int | None]:
    """The figures that follow from the settlements and obligations."""
    cash = [row for row in settlements if row["currency"] and row["outcome"] in COLUMN_OF]
    value = waited = unsettled = 0
    for row in cash:
        amount = row["amount"] or 0
        delay_us = row.get("waited_us") if row["delay_us"] is None else row["delay_us"]
        if delay_us is not None:
            value += amount
            waited += amount * delay_us
        if COLUMN_OF[row["outcome"]] == "failed":
            unsettled += amount
    delays_us = [row["delay_us"] for row in settlements if row["delay_us"] is not None]
    delays_us += (row["waited_us"] for row in settlements if _still_waits(row))
    outcomes = Counter(row["outcome"] for row in obligations)
    return {
        "mean_delay": round(Fraction(waited, value)) if value else None,
        "value_unsettled": unsettled,
        "obligation_delay_max": max(delays_us, default=None),
        "obligations_late": sum(row["outcome"] == "late" for row in settlements),
        **{f"obligations_{name}": outcomes[name] for name in ("failed", "unpaid")},
    }


def _still_waits(row: dict) -> bool:
    return row["outcome"] in ("open", "unpaid") and row.get("waited_us") is not None


def settlement_totals(settlements: list[dict]) -> Counter:
    """Counts and values by (list of the summary, asset, party, column, "count" or "value")."""
    totals = Counter()
    for row in settlements:
        if row["outcome"] not in COLUMN_OF:
            continue
        asset = row["currency"] or row["series"]
        value = row["amount"] if row["currency"] else row["quantity"]
        parties = {"totals": "", "payers": row["payer"], "payees": row["payee"]}
        for name, party in parties.items():
            for column in ("due", COLUMN_OF[row["outcome"]]):
                totals[name, asset, party, column, "count"] += 1
                totals[name, asset, party, column, "value"] += value or 0
    return totals

"""Runs scenario files with whichever release is on the path, and prints their results as JSON.

``previous.py`` starts it for each release, so it may use only the API that they all have.
"""

from __future__ import annotations

import json
import sys
import warnings
from typing import Any

import chainsim


def results_of(path: str, settings: dict[str, Any]) -> dict[str, Any]:
    """The results of one file, or the reason why the release refuses it."""
    try:
        with warnings.catch_warnings(record=True, action="always") as warned:
            run = chainsim.run(path, settings)
    except chainsim.Refused as errors:
        return {"refused": str(errors)}
    verbs = [row for row in run.summary.expectations if row.subject == "verb"]
    balances = {}
    for row in run.balances.rows():
        if row["amount_minor"]:
            balances[f"{row['account']} {row['asset']} {row['partition']}"] = row["amount_minor"]
    return {
        "exit code": run.exit_code,
        # Releases word an outcome differently, but each begins it with the code.
        "steps": [row.got.split()[0].rstrip(";,") for row in verbs],
        "balances": balances,
        "cash accounts": _cash_accounts(run),
        "unpaid": _refused_deals(run, "E_FUNDS"),
        "frozen": _refused_deals(run, "E_FROZEN"),
        "warnings": [str(warning.message) for warning in warned],
        "violated": sorted(check.name for check in run.summary.checks if not check.ok),
        "digest": run.digest,
    }


def _cash_accounts(run: chainsim.Run) -> dict[str, str]:
    """The account that each side of a deal has named for its cash, under keys like `sell-1 to`."""
    accounts = {}
    for row in run.transactions.rows():
        if row["type"] == "DVP_PROPOSE":
            body = json.loads(row["body"])["body"]
            accounts[f"{body['id']} to"] = body["payment"]["source"]
            accounts[f"{body['id']} from"] = body["payment"]["target"]
        elif row["type"] == "SUBSCRIBE":
            body = json.loads(row["body"])["body"]
            accounts[f"{body['offer']} to"] = body["cash_account"]
    return accounts


def _refused_deals(run: chainsim.Run, code: str) -> list[str]:
    """The ids of the deals that the ledger refused to settle with ``code``."""
    deals = []
    for row in run.transactions.rows():
        if row["type"] in ("DVP_ACCEPT", "SUBSCRIBE") and row["code"] == code:
            body = json.loads(row["body"])["body"]
            deals.append(body.get("id") or body["offer"])
    return deals


if __name__ == "__main__":
    print(json.dumps([results_of(path, settings) for path, settings in json.load(sys.stdin)]))

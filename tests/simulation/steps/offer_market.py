"""A market of firms and their customers, who order in the offers of ``issue`` steps."""

import datetime

CASH = ["100000 USD"]


def market(steps, series=("B0",), schema=6):
    customers = {"ida": "bourse", "ivo": "bourse", "joe": "north"}
    return {
        "schema": schema,
        "name": "offers",
        "validators": 4,
        "duration": "60s" if schema == 6 else "2d",
        "consensus": {"signatures": "fast"},
        "calendar": {"start": datetime.date(2027, 3, 1), "day": "24h"},
        "workload": [{"kind": "days"}],
        "steps": steps,
        "genesis": {
            "include": "none",
            "currencies": ["USD"],
            "parties": [
                {"id": "ministry", "role": "ministry", "balance": []},
                {"id": "cb", "role": "central-bank"},
                {"id": "north", "role": "bank", "balance": CASH},
                {"id": "south", "role": "bank", "balance": CASH},
                {"id": "bourse", "role": "exchange", "balance": CASH},
                *(
                    {"id": id_, "role": "investor", "custodian": firm, "balance": CASH}
                    for id_, firm in customers.items()
                ),
            ],
            "accounts": [
                {"id": "joe/abroad", "owner": "joe", "custodian": "south", "balance": CASH}
            ],
            "series": [
                {"id": id_, "instrument": "bond", "maturity_date": datetime.date(2030, 3, 1)}
                for id_ in series
            ],
        },
    }


def order(at_ms, sender, account, amount="1000 USD B0", offer="issue-1"):
    accounts = {"cash_account": account, "securities_account": account}
    body = {"offer": offer, "amount": amount} | accounts
    return {"at": f"{at_ms}ms", "wait": False, "from": sender, "tx": "SUBSCRIBE", "body": body}

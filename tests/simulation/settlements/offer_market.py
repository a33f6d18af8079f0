"""A market of three banks and two investors abroad, with a bond that can be offered."""

from datetime import date

DAYS = {"kind": "days"}
OFFER = {
    "kind": "offer",
    "series": "BOND",
    "amount": "100 USD",
    "accounts": ["ann/cash", "bob/cash"],
    "min_order": "100 USD",
    "start": "10h",
    "close": "15h",
}
HOURS = {"start": date(2027, 3, 1), "hours": "09:00-17:00"}


def market(rules=None, investors=("ann", "bob"), **tables):
    funds = ["1000 USD", "100 USD BOND"]
    parties = [
        {"id": "ministry", "role": "ministry", "balance": ["1000 USD"]},
        {"id": "central-bank", "role": "central-bank"},
        *({"id": id_, "role": "bank", "balance": funds} for id_ in ("north", "south")),
        {"id": "west", "role": "bank", "balance": ["1 USD"]},
    ]
    for id_ in investors:
        abroad = {"custodian": "north", "country": "AE", "balance": ["1000 USD"]}
        parties.append({"id": id_, "role": "investor"} | abroad)
    bond = {"id": "BOND", "instrument": "bond", "coupon": "0%", "denomination": "1 USD"}
    bond |= {"maturity_date": date(2030, 3, 1), "rules": rules or {}}
    genesis = {"include": "none", "currencies": ["USD"], "country": "GH"}
    return {
        "schema": 6,
        "name": "settled",
        "duration": "71h",
        "validators": 4,
        "calendar": {"start": date(2027, 3, 1)},
        "consensus": {"signatures": "fast"},
        "genesis": genesis | {"parties": parties, "series": [bond]},
    } | tables

"""A small market in which authorities can give orders."""

import chainsim

SALE = {"sell": "1 oz GOLD", "from": "alder", "to": "birch", "for": "5 EUR"}
PAYMENT = {"pay": "5 EUR", "from": "alder", "to": "birch"}


def market(steps, **fault):
    """A morning with these ``steps``, which are given with their seconds after midnight."""
    roles = {"mof": "ministry", "cb": "central-bank", "fsa": "licensor", "vault": "vault"}
    parties = [{"id": id_, "role": role} for id_, role in roles.items()]
    parties += ({"id": id_, "role": "bank", "balance": ["9000 EUR"]} for id_ in ("alder", "birch"))
    parties.append({"id": "elm", "role": "exchange", "licence": "LICENSED"})
    steps = [(10, {"issue": "10 oz GOLD", "to": "alder"}), *steps]
    gold = {"id": "GOLD", "instrument": "commodity", "unit": "oz", "price": "5 EUR"}
    return chainsim.load(
        {
            "schema": 6,
            "name": "orders",
            "duration": "2h",
            "calendar": {"start": "2027-03-01", "day": "24h"},
            "consensus": {"signatures": "fast"},
            "validators": 4,
            "genesis": {
                "include": "none",
                "currencies": ["EUR"],
                "parties": parties,
                "series": [gold],
            },
            "steps": [{"at": f"{seconds}s"} | step for seconds, step in steps],
            "faults": [{"kind": "crash", "nodes": ["v0", "v1"], "for": "300s"} | fault]
            * bool(fault),
        }
    )

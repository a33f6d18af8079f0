"""A market in which a party of every role has cash and bonds."""

import tomllib

ROLES = {
    "mof": "ministry",
    "mof2": "ministry",
    "cb": "central-bank",
    "regulator": "licensor",
    "registrar": "registrar",
    "vault": "vault",
    "bourse": "exchange",
    "bank": "bank",
    "ida": "investor",
}
HOLDINGS = ["100000 USD", "1000 USD BOND"]


def market(steps, **genesis):
    parties = [{"id": id_, "role": role, "balance": HOLDINGS} for id_, role in ROLES.items()]
    parties[-1]["custodian"] = "bourse"
    parties.append({"id": "other", "role": "exchange", "balance": HOLDINGS})
    text = """
    include = "none"
    currencies = ["USD"]
    series = [
      { id = "BOND", instrument = "bond", maturity_date = 2030-03-01, issuer_account = "mof/cash" },
      { id = "GOLD", instrument = "commodity", price = "10 USD", issuer_account = "mof/cash" },
    ]
    """
    return {
        "schema": 6,
        "name": "roles",
        "validators": 4,
        "duration": "10m",
        "consensus": {"signatures": "fast"},
        "steps": steps,
        "genesis": tomllib.loads(text) | {"parties": parties} | genesis,
    }


def travelling(steps):
    return market(steps, policies={"travel_rule_threshold": "100 USD"})

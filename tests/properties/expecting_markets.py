"""Gives generated markets expectations of business: true ones, and a false one of each kind.

True values come from the exported tables of a first run, and from its summary.
"""

import warnings
from collections import Counter

import chainsim
from scenarios.support.rng import Stream
from tests.options import api_load
from tests.properties.governed_markets import governed_market
from tests.properties.moving_markets import moving_market

KINDS = ("verb", "step", "balance", "receipts", "metric", "obligations", "refusals")


def market(seed: int) -> tuple[dict, dict]:
    """A market without faults, and a fault for it."""
    draw = Stream(seed, "expecting")
    document = governed_market(seed) if seed % 4 == 0 else moving_market(seed)
    node = draw.pick(("primary", "regulator", "north", "cb"))
    at = draw.pick(document["steps"])["at"]
    short = {"kind": "crash", "node": node, "at": at, "for": f"{draw.between(1, 6)}s"}
    own = [fault for fault in document.pop("faults") if "node" in fault]
    return document, draw.pick((short, *own[:1]))


def ran(document: dict, option: dict | None = None):
    """A run for the document's own duration, with a fault as ``--fault`` adds it."""
    settings = [f"duration={document['duration']}"]
    if option:
        fields = (f"{key}={value}" for key, value in option.items() if key != "kind")
        settings.append(f"--fault={option['kind']} {' '.join(fields)}")
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return chainsim.run(api_load(document, settings))


def missed(run) -> set[tuple[str, str, str]]:
    """The subject, name and result of each expectation of business that the run has missed."""
    lines = (line for line in run.summary.expectations if line.subject in KINDS)
    return {(line.subject, line.name, line.got) for line in lines if not line.is_met}


def with_true_expectations(document: dict, run) -> dict:
    """The document, expecting what ``run`` has done."""
    cash = Counter()
    for row in run.balances.rows():
        if (row["asset"], row["partition"]) == ("USD", "free"):
            cash[row["account"].partition("/")[0]] += row["amount_minor"]
    counts = Counter((row["type"], row["code"]) for row in run.transactions.rows())
    del counts["NOOP", "OK"]  # These are the dispatcher's probes, which no expectation counts.
    expect = {
        "balance": [
            {"account": party, "amount": f"{cents // 100}.{cents % 100:02} USD"}
            for party, cents in cash.items()
            if cents
        ],
        "receipts": [{"tx": tx, "code": code, "count": n} for (tx, code), n in counts.items()],
        "metric": [f"longest wait == {run.summary.figures['longest_wait']}us"],
    }
    codes = (
        line.got.split()[0].strip(",;")
        for line in run.summary.expectations
        if line.subject == "verb"
    )
    steps = []
    for step in document["steps"]:
        if "tx" in step:
            steps.append(step)
            continue
        code = next(codes)
        # The customers of a refused move may have different codes, so that no single one is true.
        has_one_code = code == "OK" or (code.startswith("E_") and "move" not in step)
        steps.append(step | {"expect_code": code if has_one_code else "any"})
    return document | {"steps": steps, "expect": expect}


def falsified(document: dict, kind: str, draw: Stream) -> dict:
    """The document with one expectation that its run can't meet."""
    steps, expect = list(document["steps"]), dict(document["expect"])
    last = {"at": "80s", "from": "north"}
    refused = last | {"tx": "DVP_CANCEL", "body": {"id": "never-proposed"}}
    if kind == "verb":
        index = draw.pick([index for index, step in enumerate(steps) if "tx" not in step])
        steps[index] = steps[index] | {"expect_code": "E_CAP"}
    elif kind == "balance":
        expect["balance"] = [draw.pick(expect["balance"]) | {"amount": "0.00 USD"}]
    elif kind == "receipts":
        row = draw.pick(expect["receipts"])
        expect["receipts"] = [row | {"count": row["count"] + 1}]
    elif kind == "metric":
        expect["metric"] = [expect["metric"][0].replace("==", "<")]
    # The other kinds need a further step, which would make counts and limits false too.
    elif kind == "step":
        steps.append(refused | {"expect_code": "OK"})
        expect = {}
    elif kind == "refusals":
        steps.append(refused)
        expect = {"refusals": "named"}
    else:
        # An exchange may have lost its licence, and a refused payment is no obligation.
        payer, payee = (it["id"] for it in document["genesis"]["parties"] if it["role"] == "bank")
        last["from"] = payer
        body = {"source": f"{payer}/cash", "target": f"{payee}/cash", "amount": "9000000.00 USD"}
        steps.append(last | {"tx": "PAYMENT_QUEUE", "body": body | {"id": "x", "deadline": "85s"}})
        expect = {"obligations": "on-time"}
    return document | {"steps": steps, "expect": expect}

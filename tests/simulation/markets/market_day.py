"""A small market in real days, for tests of the order of steps and of what faults change."""

from chainsim.results.history.receipts import receipts_of
from chainsim.runs.build import build
from scenarios.loader import load_text

HOUR = 3_600_000_000
MARKET = """
schema = 6
name = "market-day"
duration = "{duration}"
validators = 4
calendar = {{ start = 2027-03-22, day = "24h" }}
consensus = {{ signatures = "fast", view_change_timeout = "4s" }}
faults = [{faults}]
workload = [{{ kind = "days", start = "0s", per_usd = {{ EUR = 0.92 }} }}, {workloads}]
expect = {{ beside = "undisturbed", refusals = "ignore" }}

[genesis]
include = "none"
currencies = ["EUR"]
calendar = [2027-01-01]
parties = [
  {{ id = "treasury", role = "ministry" }}, {{ id = "cb", role = "central-bank" }},
  {{ id = "vault", role = "vault" }},
  {{ id = "a", role = "bank" }}, {{ id = "b", role = "bank" }}, {{ id = "c", role = "bank" }},
]
accounts = [
  {{ id = "treasury/cash", owner = "treasury", balance = ["9000.00 EUR"] }},
  {{ id = "a/main", owner = "a", balance = ["100.00 EUR", "1000.00 EUR B"] }},
  {{ id = "b/main", owner = "b" }},
  {{ id = "c/main", owner = "c", balance = ["20000.00 EUR"] }},
]

[[genesis.series]]
id = "B"
instrument = "bond"
issue_date = 2026-03-24
maturity_date = 2030-03-24
denomination = "100.00 EUR"
issuer_account = "treasury/cash"
coupon = 4
terms = {{ frequency = 1 }}

[[genesis.series]]
id = "GOLD"
instrument = "commodity"
metal = "gold"
currency = "EUR"
issue_date = 2027-03-22
denomination = "0.001 GOLD"
issuer_account = "treasury/cash"
"""


def down(nodes, at, until=None):
    """A crash of the space-separated ``nodes``."""
    end = f', until = "{until}"' if until else ""
    return f'{{ kind = "crash", nodes = {nodes.split()}, at = "{at}"{end} }}'


def outage(at, until=None):
    return down("v2 v3", at, until)


def step(at, sender, tx, body, more=""):
    return f'{{ at = "{at}", from = "{sender}", tx = "{tx}", body = {{ {body} }}{more} }}'


def leg(source, target, amount):
    return f'source = "{source}/main", target = "{target}/main", amount = "{amount}"'


def pay(at, source, target, amount="100.00 EUR", more=""):
    return step(at, source, "TRANSFER", leg(source, target, amount), more)


def trade(proposed, matched, deadline):
    """The steps with which ``a`` sells its bond to ``c``."""
    delivery, payment = leg("a", "c", "1000.00 EUR B"), leg("c", "a", "1000.00 EUR")
    terms = f'delivery = {{ {delivery} }}, payment = {{ {payment} }}, deadline = "{deadline}"'
    return (
        step(proposed, "a", "DVP_PROPOSE", f'id = "t", counterparty = "c", {terms}'),
        step(matched, "c", "DVP_MATCH", 'id = "t"'),
    )


def script(*steps):
    return f'{{ kind = "script", steps = [{", ".join(steps)}] }}'


def scenario(workloads, *faults, duration="23h", settings=()):
    text = MARKET.format(duration=duration, faults=", ".join(faults), workloads=workloads)
    return load_text(text, overrides=list(settings))


def run(workloads, *faults, **options):
    return build(scenario(workloads, *faults, **options), memoise=True).run()


def executed(result, *types):
    """(sender, code) of the chain's transactions of these types, in order."""
    return [(it.client, it.code) for it in receipts_of(result.chain) if it.type in types]


def rows(result, type_):
    return [row for row in result.measures.tables.requests.rows if row.type == type_]


def broken(result):
    return [check.name for check in result.checks if not check.ok]

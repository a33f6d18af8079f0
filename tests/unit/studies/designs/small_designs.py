"""Designs of one small market, whose day takes a fraction of a second to simulate."""

from functools import partial

from chainsim.api.arguments import changes_of
from chainsim.api.loading import argument_for, load
from chainsim.studies.designs.design import Design
from chainsim.studies.designs.study import DesignStudy
from scenarios.support.rng import Stream
from scenarios.syntax.toml_writer import to_inline_toml

MARKET = """
schema = 6
name = "market"
duration = 2027-03-11T19:00:00
calendar = { start = 2027-03-11, hours = "12:00-16:00" }
network.latency = { kind = "constant", value = "2ms" }
consensus.signatures = "fast"
reliability.validator = { mtbf = "90d", mttr = "4h" }
validators = [
  { id = "cb", role = "central-bank", city = "north" },
  { id = "mof", role = "ministry", city = "north" },
  { id = "sec", role = "licensor", city = "south" },
  { id = "ex-a", role = "exchange", city = "east" },
]

[genesis]
include = "none"
currencies = ["EUR"]
parties = [
  { id = "cb", role = "central-bank" },
  { id = "alder", name = "Alder Bank", role = "bank", city = "north", balance = ["900.00 EUR"] },
  { id = "birch", role = "bank", city = "south", balance = ["900.00 EUR"] },
]

[[workload]]
kind = "days"
start = "0s"
per_usd = { EUR = 0.9 }
"""
SITE = {"city": "west", "after": "20m"}


def payments(*rows):
    """A table of queued payments. A row is (time, payer, payee, euros), and perhaps a deadline."""
    text = '\n[[workload]]\nkind = "script"\nsteps = [\n'
    for time, payer, payee, euros, *deadline in rows:
        body = f'source="{payer}/cash",target="{payee}/cash",amount="{euros}.00 EUR"'
        body += "".join(f",deadline=2027-03-11T{each}:00" for each in deadline)
        text += f'{{at=2027-03-11T{time}:00,from="{payer}",tx="PAYMENT_QUEUE",body={{{body}}}}},\n'
    return text + "]\n"


DAY = MARKET + payments(("12:30", "birch", "alder", 70, "13:15"), ("15:00", "birch", "alder", 30))
"""If birch is cut off, 70 euros can fail, and 30 can miss the close."""


def setting(path, value):
    return f"{path}={to_inline_toml(value)}"


def design(label, *settings, source=DAY):
    changes = changes_of(settings, None, None)
    return Design(label, argument_for(source), changes, partial(load, source, to_run=True))


def compared(*designs, **options):
    study = DesignStudy(designs, **options)
    study.run(1)
    return study.comparison()


def drawn_market(stream: Stream) -> str:
    """The market with four payments, of which the early ones have deadlines."""
    rows = []
    for hour in range(12, 16):
        payer, payee = stream.sample(["alder", "birch"], 2)
        minute = 5 * stream.between(1, 11)
        deadline = [f"{hour + 1}:{minute:02}"] if hour < 14 else []
        rows.append((f"{hour}:{minute:02}", payer, payee, stream.between(10, 200), *deadline))
    return MARKET + payments(*rows)


def drawn_settings(stream: Stream) -> list[str]:
    """The settings of a design with four or five seats: their holders, cities and standby sites,
    the leaders and the protocol."""
    seats = [
        {"id": "cb", "role": "central-bank"},
        {"id": "mof", "role": "ministry"},
        {"id": "ex-a", "role": "exchange"},
    ]
    others = [
        {"id": "sec", "role": "licensor"},
        {"id": "cb-2", "role": "central-bank", "owner": "cb"},
        {"id": "ex-b", "role": "exchange"},
    ]
    seats += stream.sample(others, stream.between(1, 2))
    for seat in seats:
        seat["city"] = stream.pick(["north", "south", "east"])
        if stream.below(4) == 0:
            seat["standby"] = SITE
    protocol = stream.pick(["pbft", "pbft", "qbft", "raft"])
    settings = [setting("validators", seats), f"consensus.protocol={protocol}"]
    if protocol != "raft" and stream.below(5) < 2:
        settings.append("consensus.leaders=cb,mof")
    if stream.below(5) < 2:
        settings.append(setting(f"genesis.parties[{stream.between(1, 2)}].standby", SITE))
    return settings

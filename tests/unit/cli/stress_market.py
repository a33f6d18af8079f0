"""A market of one day whose harm from each outage can be worked out by hand."""

MARKET = """
schema = 6
name = "market"
duration = 2027-03-11T20:00:00
validators = [
  { id = "alder", role = "bank", city = "north", owner = "Alder Group" },
  { id = "v1", city = "north", owner = "Alder Group" },
  { id = "v2", city = "south" },
  { id = "v3", city = "east" },
]
network.latency = { kind = "constant", value = "2ms" }
calendar = { start = 2027-03-11, day = "24h", hours = "10:00-16:00" }
consensus.signatures = "fast"
expect.refusals = "report"  # The outages make steps fail.
faults = [{ kind = "crash", node = "alder.desk", at = 2027-03-11T14:00:00, for = "2h" }]

[genesis]
include = "none"
currencies = ["EUR", "USD"]
parties = [
  { id = "cb", role = "central-bank", city = "south" },
  { id = "alder", role = "bank" },
  { id = "birch", role = "bank", city = "south" },
  { id = "cedar", role = "bank", city = "west" },
]
accounts = [
  { id = "alder/a", owner = "alder", balance = ["5000.00 EUR"] },
  { id = "birch/a", owner = "birch", balance = ["1000.00 EUR"] },
  { id = "cedar/a", owner = "cedar", balance = ["1000.00 EUR", "9000.00 USD"] },
]

[[workload]]
kind = "days"
start = "0s"

[[workload]]
kind = "script"
"""
for clock, payer, payee, amount, tx in (
    ("10:10", "alder", "cedar", "300.00 EUR", "TRANSFER"),
    ("10:30", "cedar", "alder", "200.00 EUR", "TRANSFER"),
    ("15:00", "alder", "birch", "3000.00 EUR", "TRANSFER"),
    ("15:10", "cedar", "birch", "8000.00 USD", "TRANSFER"),
    ("15:30", "birch", "cedar", "3500.00 EUR", "PAYMENT_QUEUE"),  # it needs alder's money
):
    MARKET += f"""
[[workload.steps]]
at = 2027-03-11T{clock}:00
from = "{payer}"
tx = "{tx}"
body = {{ source = "{payer}/a", target = "{payee}/a", amount = "{amount}" }}
"""
RATE = "workload[0].per_usd={EUR=0.9}"


def log(*rows, unqueued=()):
    """Settings that replace the market's business with queued payments of whole euros, and with
    ``unqueued`` transfers. A row is (time, payer, payee, euros), and perhaps a deadline."""
    steps = []
    for tx, own in (("PAYMENT_QUEUE", rows), ("TRANSFER", unqueued)):
        for time, payer, payee, euros, *deadline in own:
            body = f'source="{payer}/a",target="{payee}/a",amount="{euros}.00 EUR"'
            body += "".join(f",deadline=2027-03-11T{each}" for each in deadline)
            steps.append(f'{{at=2027-03-11T{time},from="{payer}",tx="{tx}",body={{{body}}}}}')
    return [RATE, f"workload[1].steps=[{','.join(steps)}]"]

"""A business day for tests that screen outages."""

DAY = """
schema = 6
name = "day"
duration = 2027-03-01T20:00:00
ends_with_work = true
calendar = { start = 2027-03-01, day = "24h", hours = "09:00-17:00" }
consensus.signatures = "fast"
network.latency = { kind = "constant", value = "5ms" }
validators = [
  { id = "v0", city = "north", owner = "state" }, { id = "v1", city = "north", owner = "state" },
  { id = "v2", city = "south" }, { id = "v3", city = "west" },
]
faults = [{ kind = "crash", node = "a", at = 2027-03-01T10:00:00, for = "1h" }]
[genesis]
include = "none"
currencies = ["EUR"]
parties = [
  { id = "cb", role = "central-bank", city = "west" }, { id = "a", role = "bank", city = "west" },
  { id = "b", role = "bank", city = "west" }, { id = "c", role = "bank", city = "west" },
]
accounts = [
  { id = "a/cash", owner = "a", balance = ["900.00 EUR"] }, { id = "b/cash", owner = "b" },
  { id = "c/cash", owner = "c", balance = ["900.00 EUR"] },
]
[[workload]]
kind = "days"
[[workload]]
kind = "script"
""" + "".join(
    f"""[[workload.steps]]
at = 2027-03-01T{time}:00
from = "{payer}"
tx = "PAYMENT_QUEUE"
body = {{ source = "{payer}/cash", target = "{payee}/cash", amount = "{amount}.00 EUR" }}
"""
    for time, payer, payee, amount in (
        ("09:30", "a", "c", 5),
        ("10:10", "a", "c", 300),
        ("10:20", "c", "a", 200),
        ("12:00", "c", "a", 150),
        ("16:35", "a", "b", 100),
        ("16:40", "b", "c", 70),
        ("16:45", "c", "a", 1),
    )
)

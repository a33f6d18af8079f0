"""A small network with cities and a steady load, for tests of entry nodes and standby sites."""

from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import summarise
from scenarios.loader import load_text

SECOND = 1_000_000
NETWORK = """
schema = 6
name = "sites"
calendar.day = "20s"
duration = "40s"
consensus = { signatures = "fast", request_timeout = "1s", view_change_timeout = "1s" }
cities = ["islamabad", "karachi", "islamabad", "dubai"]
validators = 4
workload = [{ kind = "transfers", arrivals = "even", rate = "1/s", start = "1s", stop = "30s" }]

[genesis]
include = "none"
parties = [
  { id = "a", role = "bank", city = "frankfurt" },
  { id = "b", role = "bank", city = "karachi" },
]
accounts = [
  { id = "a/cash", owner = "a", balance = ["90000000.00 PKR"] },
  { id = "b/cash", owner = "b", balance = ["90000000.00 PKR"] },
]
"""


def scenario(*settings, faults=()):
    return load_text(NETWORK, overrides=[*settings, f"faults=[{', '.join(faults)}]"])


def run(*settings, faults=(), recorder=None):
    """The summary of a run with these overrides and faults."""
    case = scenario(*settings, faults=faults)
    return summarise(case, build(case, recorder).run(), 0)


def fault(kind, node, at=5, until=25, more=""):
    end = f', until = "{until}s"' if until else ""
    return f'{{ kind = "{kind}", node = "{node}", at = "{at}s"{end}{more} }}'


def failed_checks(summary):
    return [check.detail for check in summary.checks if not check.ok]

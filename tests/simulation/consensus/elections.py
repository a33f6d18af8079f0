"""A scenario for the compact Raft of ``raft.py`` and its variants."""

from chainsim.checks.base import CheckResult
from chainsim.results.figures.run_result import RunResult
from scenarios.loader import load_text
from scenarios.schema import Scenario

SCENARIO = """
schema = 6
name = "elections"
calendar.day = "20s"
duration = "8s"
validators = {n}
[consensus]
protocol = "{protocol}"
request_timeout = "300ms"
view_change_timeout = "300ms"
signatures = "fast"
status_interval = "5s"
[network]
latency = {{ kind = "constant", value = "{latency}" }}
[genesis]
include = "cash"
[[workload]]
kind = "transfers"
arrivals = "even"
rate = "2/s"
start = "1s"
stop = "5s"
"""


def named(protocol: str) -> str:
    return protocol if ":" in protocol else f"tests.simulation.consensus.raft:{protocol}"


def scenario(*faults: str, protocol: str = "Raft", n: int = 3, latency: str = "5ms") -> Scenario:
    text = SCENARIO.format(n=n, protocol=named(protocol), latency=latency)
    tables = ("\n[[faults]]\n" + fault.replace("; ", "\n") for fault in faults)
    return load_text(text + "".join(tables))


def check(result: RunResult, name: str) -> CheckResult:
    return next(it for it in result.checks if it.name == name)

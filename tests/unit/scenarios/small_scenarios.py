"""Small scenarios that tests vary with overrides."""

from chainsim.results.figures.run_result import RunResult
from chainsim.runs.build import build
from scenarios.loader import load_text

BARE = 'schema = 6\nname = "t"\nduration = "10s"\nvalidators = 4\n'

SMALL = """
name = "small"
duration = "20s"
validators = 4

[[workload]]
kind = "transfers"
rate = "50/s"
stop = "6s"

[[faults]]
kind = "crash"
node = "v0"
at = "5s"
for = "10s"
"""

SHORT = """
name = "small"
duration = "8s"
validators = 4
consensus.signatures = "fast"
workload = [{ kind = "transfers", rate = "1/s", stop = "4s" }]
"""


def short_run(*settings: str) -> RunResult:
    return build(load_text(SHORT, "small", settings)).run()

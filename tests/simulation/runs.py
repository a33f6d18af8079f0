"""A small base scenario and a run wrapper, for tests of faults."""

from collections import Counter
from collections.abc import Mapping

from chainsim.results.figures.run_result import RunResult
from chainsim.runs.build import Simulation, build
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Accused, Executed, NodeChanged, Reached, Record, Signed
from nodes.ledger.values.records import BalanceKey
from scenarios.loader import load_text

BASE = """
schema = 6
name = "small"
calendar.day = "20s"
duration = "60s"
validators = {n}

[consensus]
block_interval = "50ms"
checkpoint_interval = 5
window = 10
request_timeout = "500ms"
view_change_timeout = "500ms"
status_interval = "200ms"
signatures = "fast"

[network]
latency = {{ kind = "uniform", low = "5ms", high = "25ms" }}

[genesis]
include = "cash"

[[workload]]
kind = "transfers"
arrivals = "even"
rate = "20/s"
start = "500ms"
stop = "2500ms"
"""

LATER = """
[[workload]]
kind = "transfers"
arrivals = "even"
rate = "8/s"
start = "10s"
stop = "11500ms"
"""
"""A second workload that starts after the network has recovered."""
MALLORY = """
[[genesis.parties]]
id = "mallory"
role = "investor"
custodian = "dealer-a"

[[genesis.accounts]]
id = "mallory/cash"
owner = "mallory"
custodian = "dealer-a"
balance = ["1000.00 PKR"]
"""
"""A party without a workload, for client attacks."""
LATER_US = 10_000_000


class Run:
    """A finished run with queries over its trace."""

    def __init__(
        self,
        text: str,
        *,
        n: int = 4,
        seed: int = 1,
        settings: tuple[str, ...] = (),
        until_failed: str = "",
    ) -> None:
        """Run ``BASE`` plus ``text``; ``settings`` override values like --set. The run ends early
        once the check ``until_failed`` has failed."""
        scenario = load_text(BASE.format(n=n) + text, overrides=settings, seed=seed)
        recorder = Recorder()
        self.records: list[Record] = []
        for kind in (Reached, Signed, Executed, NodeChanged, Accused):
            recorder.subscribe(kind, self.records.append)
        self.simulation: Simulation = build(scenario, recorder)
        self.result: RunResult = self.simulation.run(until_failed=until_failed)

    def votes(self, since_us: int) -> Counter[str]:
        """Count the distinct messages signed since ``since_us``, by type."""
        signed = {
            (r.type, r.node, r.view, r.sequence, r.digest)
            for r in self.records
            if isinstance(r, Signed) and r.at_us >= since_us
        }
        return Counter(kind for kind, *_ in sorted(signed))

    def reached(self, event: str, node: str = "") -> list[Reached]:
        """Milestones of one kind (at one node)."""
        return [
            record
            for record in self.records
            if isinstance(record, Reached) and record.event == event and node in ("", record.node)
        ]

    def executions(self) -> list[Executed]:
        """Every execution of a block at a validator, in order of time."""
        return [record for record in self.records if isinstance(record, Executed)]

    def signed(self, node: str) -> list[Signed]:
        """A node's signed and sent messages, including resends."""
        return [r for r in self.records if isinstance(r, Signed) and r.node == node]

    def receipts(self, client: str) -> Counter[str]:
        """Count a party's receipts by code."""
        receipts = (receipt for block in self.result.chain for receipt in block.receipts)
        return Counter(receipt.code for receipt in receipts if receipt.client == client)

    def without_paid_by(
        self, client: str, balances: Mapping[BalanceKey, int]
    ) -> dict[BalanceKey, int]:
        """Balances as if a party had never paid anything."""
        before = dict(balances)
        for block in self.result.chain:
            for receipt in block.receipts:
                for posting in receipt.postings if receipt.client == client else ():
                    key = (posting.account, posting.asset, posting.partition)
                    before[key] = before.get(key, 0) - posting.delta
        return before

    def states(self, node: str) -> list[str]:
        """The successive states of a node's process."""
        return [r.state for r in self.records if isinstance(r, NodeChanged) and r.node == node]

    def proven(self) -> dict[str, list[str]]:
        """Culprit -> the kinds of misbehaviour proven."""
        found: dict[str, list[str]] = {}
        for culprit, kind in self.result.measures.evidence:
            found.setdefault(culprit, []).append(kind)
        return found

    def broken(self) -> list[str]:
        """Names of checks that failed."""
        return [check.name for check in self.result.checks if not check.ok]

    def why(self) -> str:
        """Describe the failed checks."""
        rows = [f"{c.name}: {c.detail}" for c in self.result.checks if not c.ok]
        return "\n".join(rows) or "nothing failed"

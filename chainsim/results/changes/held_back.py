"""Finds the steps that the plan held back for another party's censored step.

The plan's order makes even the target of a freeze wait for that freeze. A real party need not, so
a run with such a wait may understate what the censorship achieves.
"""

from __future__ import annotations

from msgspec.structs import replace

from chainsim.results.changes.censorship import Censorship
from chainsim.results.summary_parts.highlight_values import HeldBack
from chainsim.results.transactions.request_log import RequestRow
from chainsim.results.transactions.requests import Requests
from scenarios.schema import Scenario
from scenarios.workload.script import Script


def held_back(scenario: Scenario, requests: Requests) -> HeldBack | None:
    """The first such step that ``wait = false`` in a script would release; None without any."""
    scripts = {n for n, workload in enumerate(scenario.workload) if isinstance(workload, Script)}
    if not scripts:
        return None
    censorship = Censorship(requests, scenario.faults)
    # The censored step that each step waited for, directly or behind other steps.
    roots: dict[int | None, RequestRow] = {}
    waits = []
    for row in requests.planned:
        if row.waited_for is None:
            continue
        released_us = row.offered_us or requests.end_us
        root = roots.get(row.waited_for) or requests.planned[row.waited_for]
        if not censorship.of(root, root.due_us, released_us):
            continue
        roots[row.step] = root
        if not row.plan or not root.plan or row.plan.party == root.plan.party:
            continue
        # With the setting on the censored step, no step waits for it.
        scripted = root.plan if root.workload in scripts else row.plan
        if scripted.workload in scripts:
            wait = HeldBack(
                party=row.plan.party,
                type=row.plan.type,
                censored_party=root.plan.party,
                censored_type=root.plan.type,
                wait_us=released_us - row.due_us,
                still_waits=row.offered_us is None,
                source=scripted.path.rstrip("."),
            )
            waits.append(wait)
    return replace(waits[0], count=len(waits)) if waits else None

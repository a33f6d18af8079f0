"""The packages that must not parse English, and the functions that are exempt."""

from __future__ import annotations

from tests.sources import ROOT

SOURCE = ROOT / "chainsim"
PACKAGES = (
    *("results", "report", "checks", "dashboard"),
    *("studies/planning", "studies/stress", "chain/proofs"),
)
TERMINAL = SOURCE / "report/terminal"
"""Not under the rule: it fits finished text to the screen, and decides nothing."""
PARSERS = {
    "checks/conformance/specification.py:_rule": "the rule that heads the specification's answer",
    "checks/liveness/facts/claims.py:last_claims": "the key of a protocol's claim",
    "checks/liveness/facts/messages.py:carrying": "the tokens in a protocol's message",
    "checks/liveness/facts/timers.py:_name": "the name of a protocol's timer",
    "checks/money/authority.py:_is_cosigned": "the column co_signers of the ledger's roles.csv",
    "checks/safety/claims.py:_report": "the key of a protocol's claim",
    "dashboard/playback/breakpoints.py:parse": "a breakpoint that the user typed",
    "dashboard/model/prompt.py:_reach": "a command that the user typed",
    "dashboard/model/prompt.py:_complete": "a command that the user typed",
    "dashboard/panels/events.py:_matching": "a filter that the user typed",
    "dashboard/sentences/wording.py:with_names": "the node ids in a cause or other traced text",
    "studies/planning/cost_figures.py:is_between_cities": "a key of lines in the JSON of costs",
    "chain/proofs/file.py:_calls_itself_a_proof": "the field format in the JSON of a proof",
    "studies/stress/page/heat_map.py:_label_starts": "a time in the notation of scenarios",
    "results/values/money/ending.py:stored_failure": "a settlement's reason in a summary",
    "results/values/service/reasons.py:recorded_reason": "the cause of a period in a stored run",
    "report/wording/outcome/steps.py:_short": "a step's place in the loader's notation",
    "results/values/summary.py:_with_subject": "the name of an expectation in a stored run",
}
"""The only functions that may read text, each with the fixed text that it parses."""

"""Writes the last line of a run's short summary: the result and, unless all is well, the reason.

An example is "no violation found, but 2 settlements came late". Such a reason to warn is called a
*concern*.
"""

from typing import Final, get_args

from chainsim.report.wording.network.quorum import quorum_verdict
from chainsim.report.wording.outcome.alarms import violations
from chainsim.report.wording.outcome.concerns import OVERTAKEN, concerns, has_unmeasured_overtaking
from chainsim.report.wording.outcome.harms import issuer_default_phrases, with_branch_prefix
from chainsim.report.wording.outcome.recovery import recovery_of
from chainsim.report.wording.outcome.verdict import (
    counted,
    counted_expectations,
    failed_expectation,
    result_phrase,
)
from chainsim.report.wording.settlements.money import refused_payouts_phrase
from chainsim.report.wording.story.opening import downtime_text
from chainsim.results.judging.outcome import outcome_of, untested_faults
from chainsim.results.values.outcome import Concern
from chainsim.results.values.summary import RunSummary
from chainsim.support.exit_codes import ExitCode
from chainsim.support.text.quantities import plural

MAX_LENGTH: Final = 77
"""The columns left in a line after the verdict's symbol. A second concern must fit into them."""

REASONS: Final[dict[Concern, str]] = {
    "diverged": "a validator miscalculated a balance",
    "escaped": "money escaped an authority's order",
    "shortfall": "a vault reported a shortfall",
    "unpaid": "not all that was due settled",
    "failed": "not all that was due settled",
    "late": "{late} came late",
    "no-call-accepted": "no call of a load was accepted",
    "overnight": "credit stayed unpaid overnight",
    "changed": "the faults changed final balances",
    "open": "{open} remained open",
    "unanswered": "requests still had no result at the end",
    "missed-bids": "a bid or order missed its sale",
    "extended": "the business day had to be extended",
    "censored": "validators censored or faked a request",
    "resisted": "a coalition blocked a member's removal",
    "dropped": "{dropped} got no result",
    "outage": "service was down for {down}",
    "short-outages": "service was down for {down}",
    "unserved": "a party had to wait for service",
    "held": "{held} waited for an earlier one",
    "behind": "the network falls behind the load",
    "backlog": "a backlog grew under the load",
    "unmet": "the run misses {missed}",
    "doubt": "{doubt}",
    "untested-order": "the delay of an order is untested",
    "liveness-not-judged": "liveness could not be judged",
    "idle-faults": "a fault touched nothing in this run",
    "untested-faults": "{untested} met no request (untested)",
    "stuck": "a validator decided nothing after the steps",
}
"""Each concern in a few words; ``_reasons`` fills the placeholders."""


def result_line(summary: RunSummary) -> str:
    """Returns the result with its reason, followed by any unsafe quorum or issuer's default."""
    outcome, line = outcome_of(summary), result_phrase(summary)
    if outcome.tone == "good":
        checks = sum(check.judged for check in counted(summary))
        line += f": {plural(checks, 'check')}"
        if expectations := len(counted_expectations(summary)):
            line += f" and {plural(expectations, 'expectation')}"
    elif summary.exit_code == ExitCode.EXPECTATION:
        line += f": {failed_expectation(summary)}"
        if unpaid := refused_payouts_phrase(summary.money):
            line += f"; {with_branch_prefix(summary, unpaid)}"
    elif outcome.violated:
        # The result of a fork begins with its reason.
        line += "" if summary.fork else f": {next(iter(violations(summary)), 'a check fails')}"
    elif summary.ended == "interrupted":
        line += ", but expectations are not judged"
    elif summary.fork and summary.fork.inquiry == "diverged":
        line += ": a fork that an injected bug explains is no violation"
    elif not outcome.judged:
        line += ": the run gave them nothing to examine"
    elif reasons := _reasons(summary, outcome.concerns):
        line += f", but {reasons[0]}"
        if reasons[1:] and len(longer := f"{line}, and {reasons[1]}") <= MAX_LENGTH:
            line = longer
    return "; ".join((line, *quorum_verdict(summary), *issuer_default_phrases(summary)))


def _reasons(summary: RunSummary, topics: tuple[Concern, ...]) -> list[str]:
    """The distinct reasons for a warning, the worst first."""
    money, work = summary.money, summary.transactions
    doubts = (phrase.text for phrase in concerns(summary) if phrase.topic == "doubt")
    values = {
        "late": plural(money.count("late"), "settlement"),
        "open": plural(money.count("open"), "settlement"),
        "dropped": plural(work.dropped, "transaction"),
        "held": plural(work.held, "transaction"),
        "down": downtime_text(summary, recovery_of(summary, outcome_of(summary))),
        "missed": plural(sum(bool(line.missed) for line in summary.expectations), "expectation"),
        "doubt": next(doubts, ""),
        "untested": plural(len(untested_faults(summary)), "fault"),
    }
    reasons = {topic: REASONS[topic].format_map(values) for topic in topics}
    if has_unmeasured_overtaking(summary):
        # Say what the run did see, and rank it like an escape.
        del reasons["untested-order"]
        reasons["escaped"] = OVERTAKEN
    return list(dict.fromkeys(reasons[topic] for topic in get_args(Concern) if topic in reasons))

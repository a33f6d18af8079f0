"""The rows that ``--verbose`` and the HTML report add to a run's short summary.

Each ``Row`` is a label and a line of text, on the money, the effects of attacks, or the validators.
The short summary begins with a sentence or two, the ``opening``, which the rows don't repeat.
``Story`` holds the facts from which both are written.

An *escape* is a payment that an authority's order, such as a freeze, would have stopped, but that
settled because of a fault.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from msgspec import UNSET

from chainsim.report.wording.names import Names
from chainsim.report.wording.network.faults import format_moment
from chainsim.report.wording.outcome.concerns import Phrase
from chainsim.report.wording.outcome.harms import with_branch_prefix
from chainsim.report.wording.settlements import credit as credit_wording
from chainsim.report.wording.settlements import money as wording
from chainsim.report.wording.settlements.obligations import still_due_phrase
from chainsim.report.wording.story import explanations, orders
from chainsim.report.wording.story.facts import Story
from chainsim.report.wording.summary.table import Row, Topic
from chainsim.report.wording.summary.validator_rows import faulty_validators
from chainsim.results.judging.outcome import outcome_of
from chainsim.results.judging.tolerance import censoring_faults, voters_of
from chainsim.results.values.highlights import Highlights
from chainsim.results.values.spans import NEVER_US
from chainsim.results.values.summary import RunSummary
from chainsim.results.wording.settlements import format_rounded_amount
from chainsim.support.text.names import names as node_names
from chainsim.support.text.quantities import plural, seconds
from chainsim.support.text.rejections import rejected
from nodes.byzantine import behaviour_traits
from scenarios.faults import NodeFault
from scenarios.schema import Scenario
from scenarios.values.units import PPM

MAX_ATTACKERS: Final = 4
"""The maximum number of attacking clients that get a row."""
_REPAIRS: Final = {
    "disk-repaired": "found and discarded damaged data on restarting",
    "state-piece-refused": "rejected wrong pieces of the ledger while catching up",
    "state-transferred": "fetched the ledger's state from the others to catch up",
}
"""The phrase for each trace event by which a validator repaired itself."""


def details(
    summary: RunSummary,
    story: Story,
    names: Names,
    scenario: Scenario | None,
    opening: Sequence[Phrase],
) -> Iterator[Row]:
    """Yields the rows that neither the short summary nor a table has. The caller drops those whose
    text is empty."""
    escapes = list(orders.escape_clauses(story))
    # If there is just one escape, the opening has described it already, so drop its first clause.
    is_in_opening = any(phrase.topic == "escaped" for phrase in opening)
    if len(story.money.escapes or ()) == 1 and is_in_opening:
        del escapes[0]
    yield from (Row("escaped", with_branch_prefix(summary, clause)) for clause in escapes)
    for cause in explanations.setback_explanations(story, opening):
        if not cause.is_main:
            yield Row("cause", with_branch_prefix(summary, cause.text))
    for clause in credit_wording.credit_caveats(summary.money, names.party):
        yield Row("credit", with_branch_prefix(summary, clause))
    yield Row("due", with_branch_prefix(summary, still_due_phrase(summary)))
    # Summaries saved by release 0.5.0 or earlier have totals without auctions, so list those here.
    if summary.money.source == "obligations":
        yield from _unsettled_auctions(summary)
    if "extended" not in story.outcome.concerns:  # A day that was extended has a warning instead.
        yield Row("extension", with_branch_prefix(summary, wording.extension(summary.money)))
    if summary.money.setbacks is UNSET and summary.effective_faults:
        # A summary from an old release lacks ``setbacks``, and with them the lengths of delays. The
        # short summary shows only delays that it knows to be long, so show them here.
        yield Row("delayed", with_branch_prefix(summary, wording.delayed(summary.money)))
    yield from _hold_up_rows(summary)
    yield Row("order", "; ".join(orders.held_back_clauses(summary, names)))
    if story.fork:
        yield Row("fork", story.fork.remarks)
    faulty = faulty_validators(summary, scenario)
    if not faulty.exceeds_tolerance and "safety" not in story.outcome.violated:
        yield faulty.row  # Otherwise, the short summary has it.
    yield from _attack_rows(summary)
    # Once safety is violated, the records of the validators' states can't be relied on.
    if "safety" not in story.outcome.violated:
        yield from _validator_rows(summary)
    if scenario and scenario.network.loss:
        yield Row("links", f"set to lose {100 * scenario.network.loss / PPM:g} % of all messages")
    yield from (Row("warning", text, style="warning") for text in summary.warnings)
    yield Row("hint", explanations.comparison_hint(summary, story), Topic.ROUTINE)
    yield Row("hint", _spared_standby_hint(summary, scenario), Topic.ROUTINE)


def _unsettled_auctions(summary: RunSummary) -> Iterator[Row]:
    for auction in summary.settlement.auctions:
        if auction.state != "SETTLED":
            yield Row("auction", f"{auction.series}: not settled")
        if lapsed := sum(bid.outcome == "lapsed" for bid in auction.rows):
            yield Row("auction", f"{auction.series}: {plural(lapsed, 'winning bid')} lapsed")


def _hold_up_rows(summary: RunSummary) -> Iterator[Row]:
    """Yields a row for each asset with the peak value that the faults kept waiting. An asset is
    skipped if some of that value never settled, since that is reported as a failure instead."""
    money = summary.money.shown
    waited = [held for held in money.hold_ups if held.value_held_up and not held.never_settled]
    for held in waited[: wording.MAX_ASSETS]:
        value = format_rounded_amount(money, held.value_held_up, held.asset)
        if held.converted_from:
            value = f"the equivalent of {value}"
        yield Row("held up", f"{value} at the worst moment; it waited {wording.waits(held)}")


def _attack_rows(summary: RunSummary) -> Iterator[Row]:
    """Yields rows on attacks: Byzantine validators against which there is no proof, the waits that
    they caused, rejected forgeries, and the requests of attacking clients."""
    highlights = summary.highlights or Highlights()
    acted = {node for fault in summary.effective_faults if fault.behaviour for node in fault.nodes}
    caught = {node for watcher in summary.watchers for node in watcher.liars}  # by light observers
    if unproven := sorted(acted - caught - set(summary.culprits)):
        yield Row("no proof", f"against {node_names(unproven)}")
    for fault in censoring_faults(summary):
        # This attack works only for a leader. Name the attackers that never got the chance.
        idle = [deeds.node for deeds in fault.deeds or () if not deeds.has_led]
        accomplices = [node for node in idle if node not in (*acted, *summary.culprits)]
        if accomplices and behaviour_traits(fault.behaviour).AS_PRIMARY:
            yield Row("attack", f"{node_names(accomplices)} never led, but would have censored too")
    waits = highlights.attack_waits
    if waits and not outcome_of(summary).violated:
        during, usual = waits.during, waits.undisturbed
        bound = "" if waits.are_over else "at least "
        text = f"{plural(during.requests, 'request')} during and just after the attack: "
        text += f"median {bound}{seconds(during.p50)}, longest {bound}{seconds(during.max)}"
        if usual:
            text += f"; without the faults {seconds(usual.p50)} and {seconds(usual.max)}"
        yield Row("waits", text)
    if summary.rejected:
        yield Row("forgeries", f"{rejected(summary.rejected)}, counted at each receiver")
    is_once = any(
        check.name == "exactly-once" and check.judged and check.ok for check in summary.checks
    )
    for attack in highlights.attacks[:MAX_ATTACKERS]:
        executed = f"{plural(attack.accepted, 'request')} executed"
        # Say that no duplicate was executed, or a replay attack would seem to have succeeded.
        if attack.accepted and is_once:
            executed = f"{plural(attack.accepted, 'original request')} executed and no duplicate"
        yield Row(
            "attack", f"{node_names([attack.client])}: {executed}, {attack.refused:,} refused"
        )
    if summary.money.totals and any(attack.accepted for attack in highlights.attacks):
        yield Row("attack", "the amounts cover the planned business, not what an attacker moved")


def _validator_rows(summary: RunSummary) -> Iterator[Row]:
    """Yields rows on the validators that run but don't vote, and on those that self-repaired."""
    highlights = summary.highlights or Highlights()
    for node, since_us in voters_of(summary).alone.items():
        since = format_moment(summary, since_us)
        yield Row("not voting", f"{node} since {since}: it waits in a later view than the others")
    changes = highlights.reconfigurations
    if behind := [node for change in changes for node in change.not_caught_up or ()]:
        yield Row("not voting", f"{node_names(behind)} never caught up after joining")
    joined = {node for change in changes for node in change.joined}
    for event, deed in _REPAIRS.items():
        nodes = list(highlights.repairs.get(event, ()))
        if event == "state-transferred":  # Every newcomer does so; it is no recovery from a fault.
            nodes = [node for node in nodes if node not in joined]
        if nodes:
            yield Row("repair", f"{node_names(nodes)} {deed}", Topic.ROUTINE)


def _spared_standby_hint(summary: RunSummary, scenario: Scenario | None) -> str:
    """Returns a hint if a fault may be too mild because it spared the nodes' standby sites.

    That is so if it took down several nodes by name, not by city, and one of them restarted at its
    standby site. Such nodes usually fail for a common reason, which would hit the standbys too.
    """
    moves = (summary.highlights and summary.highlights.moves) or ()
    faults = dict(enumerate(scenario.faults)) if scenario else {}
    for line in summary.effective_faults:
        fault = faults.get(line.index)
        if not isinstance(fault, NodeFault) or fault.sites or not fault.is_outage():
            continue
        if line.places or len(line.nodes) < 2:
            continue
        until_us = line.until_us or NEVER_US
        if any(move.node in line.nodes and line.from_us < move.at_us < until_us for move in moves):
            return 'if the standby sites would fail too, give the fault sites = "both"'
    return ""

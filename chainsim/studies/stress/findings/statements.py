"""Words the headline findings of a stress test, which simulates many outages and ranks their harm.

They appear in the terminal and on the first page of the printable report. They name the largest
*hold-up* (the most value that waits at one moment because of an outage), the longest *halt* (a stop
of all settlement), the largest failure, and the latest finish after the market's close. A *target*
is what an outage takes down, such as a city, a bank or a pair of banks.
"""

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from chainsim.report.wording.settlements.money import waits
from chainsim.report.wording.settlements.obligations import hours
from chainsim.results.values.money.totals import HoldUp
from chainsim.studies.stress.findings import reasons
from chainsim.studies.stress.findings.remedies import HALT_US
from chainsim.studies.stress.findings.values import LargestHoldUp, Outage
from chainsim.studies.stress.findings.wording import Wording
from chainsim.studies.stress.ranking import HELD_UP
from chainsim.studies.stress.selection import round_to_minutes
from chainsim.support.text.prose import join_with_and, sentences
from chainsim.support.text.quantities import long_duration, plural
from scenarios.values.units import MINUTE_US

MAX_REASONS: Final = 2
"""The maximum number of reasons that are described for the largest failure. A statement has one
sentence for each."""


class Statement(NamedTuple):
    """One finding in words, such as the ``heading`` "Largest hold-up" with its ``amount``.

    ``outage`` names the outage, ``summary`` explains the harm and ``remark`` adds to that. Each is
    one clause or empty, so a finding has at most three sentences. The rest belongs in ``details``.
    """

    heading: str
    amount: str
    outage: str = ""
    summary: str = ""
    remark: str = ""
    details: tuple[str, ...] = ()
    """Clauses for a later page of the report, which has room for lists of banks."""
    is_loss: bool = False
    source: Outage | None = None
    """The outage in which ``amount`` was measured; None if it belongs to no single one."""

    @property
    def label(self) -> str:
        """``outage`` as a sentence. It isn't capitalised, since it may begin with a target's id."""
        return f"{self.outage}." if self.outage else ""

    @property
    def reason(self) -> str:
        """The sentences after the label."""
        return sentences([self.summary, self.remark])


def headline_statements(wording: Wording) -> Iterator[Statement]:
    """Yield the findings in the order of the report. If the user ranked the outages by a figure
    other than hold-up or failed value, the worst outage by that figure comes first."""
    findings, worst = wording.findings, wording.section.worst
    if worst and findings.ranked_by not in (HELD_UP, "value_failed"):
        heading = f"Worst by {wording.figure_name}"
        figure = wording.figure(worst)
        yield Statement(heading, figure, _named(worst), reasons.stop(worst), source=worst)
    if findings.without_outage:  # the figures of a normal day, which exist if any money moves
        yield _hold_up_statement(wording)
        yield from _institution_statements(wording)
        yield from _halt_statements(wording)
        yield _failure_statement(wording)
        if findings.scope.has_real_days:
            yield from _lateness_statements(wording)


def _named(outage: Outage, remark: str = "") -> str:
    """Name an outage by its target and start, and append ``remark``."""
    words = f"{outage.target}, from {outage.when}" if outage.when else outage.target
    if outage.is_software:  # this target has no name, and its phrase begins a sentence
        words = words[0].upper() + words[1:]
    if not outage.is_confirmed:
        words += " (an estimate)"
    return words + remark


def _ties(equals: Sequence[str], of_many: str, of_one: str) -> str:
    """A clause about the other targets (``equals``) that do as much harm. ``of_many`` and
    ``of_one`` are its verb phrase in the plural and in the singular."""
    if len(equals) > reasons.MAX_NAMES:
        return f"; {len(equals):,} other targets {of_many}"
    return f"; an outage of {' or '.join(equals)} {of_one}" if equals else ""


def _nothing(wording: Wording, heading: str, predicate: str) -> Statement:
    """The statement for a kind of harm that no outage causes."""
    return Statement(heading, "none", summary=f"{wording.no_outage} {predicate}")


def _hold_up_statement(wording: Wording) -> Statement:
    heading = "Largest hold-up"
    finding = wording.section.hold_up
    if finding is None or (held := finding.outage.hold_up) is None:
        predicate = f"delays a settlement{wording.shortest_wait()}"
        return _nothing(wording, heading, predicate)._replace(remark=_halts_clause(wording))
    remark = _ties(finding.equals, "hold up as much", "holds up as much")
    if not remark and wording.findings.scope.starts > 1 and finding.outage.when:
        remark = ", the worst of the tested starts"
    return Statement(
        heading,
        wording.largest_hold_up(held),
        _named(finding.outage, remark),
        reasons.explain_hold_up(finding),
        _wait_clause(wording, finding.outage, held),
        details=tuple(filter(None, _details_of_hold_up(wording, finding))),
        source=finding.outage,
    )


def _details_of_hold_up(wording: Wording, finding: LargestHoldUp) -> Iterator[str]:
    if (held := finding.outage.hold_up) and (longer := held.longer):
        length = long_duration(longer.duration_us)
        yield f"outside the peak, {wording.amount(longer.value)} waits up to {length}"
    absent = reasons.absent_parties(finding.setbacks)
    if len(absent) > reasons.MAX_NAMES:
        yield f"{join_with_and(absent)} could not send instructions"
    if len(finding.equals) > reasons.MAX_NAMES:
        yield f"an outage of {' or '.join(finding.equals)} holds up as much"
    yield reasons.main_business_clause(finding.setbacks)
    yield _halts_clause(wording)
    if (single := finding.institution) and single.hold_up and not finding.outage.is_pair:
        amount = wording.amount(single.hold_up.value_held_up)
        yield f"among single institutions, {single.target} holds up most: {amount}"


def _wait_clause(wording: Wording, outage: Outage, held: HoldUp) -> str:
    """Say how long the held-up value waits, and whether it settles in the end."""
    if held.never_settled == held.value_held_up:
        return "none of this value settles"
    wait = f"waits {waits(held)}"
    if held.never_settled:
        # Say "of the value held up", since the outage may make more fail after the peak.
        never = wording.amount(held.never_settled)
        return f"of the value held up, {never} never settles, and the rest {wait}"
    if outage.value_failed:  # after the peak
        return f"the money {wait}, and later {wording.amount(outage.value_failed)} fails"
    if outage.value_late:
        return f"the money {wait}, and {wording.amount(outage.value_late)} settles late"
    return f"the money {wait}, and then all of it settles"


def _institution_statements(wording: Wording) -> Iterator[Statement]:
    """If the largest hold-up needs two institutions to fail, also yield the largest by just one."""
    finding = wording.section.hold_up
    if finding and finding.outage.is_pair and (single := finding.institution) and single.hold_up:
        amount = wording.amount(single.hold_up.value_held_up)
        yield Statement("Largest hold-up by one institution", amount, _named(single), source=single)


def _halts_clause(wording: Wording) -> str:
    """A clause that says that no target, or only the hold-up's, halts settlement. It is empty if
    the test is incomplete, or if halts get a statement of their own."""
    findings = wording.findings
    if not findings.is_complete or _has_other_halts(wording):
        return ""
    if findings.halted_by:
        return f"of the tested outages, only those of {findings.halted_by[0]} stop all settlement"
    return "no tested outage stops the ledger for as long as a minute"


def _has_other_halts(wording: Wording) -> bool:
    """Whether halts need a statement of their own, because the outage with the largest hold-up
    doesn't have the longest halt, or other targets cause halts too."""
    finding = wording.section.hold_up
    named_target = finding.outage.target if finding and finding.outage.halt_us >= HALT_US else None
    longest_minutes = round_to_minutes(wording.findings.longest_halt_us)
    if finding and named_target and longest_minutes > round_to_minutes(finding.outage.halt_us):
        return True
    return any(name != named_target for name in wording.findings.halted_by)


def _halt_statements(wording: Wording) -> Iterator[Statement]:
    """Yield the statement on the longest halt, if one is needed, even if it held up no money."""
    if not _has_other_halts(wording):
        return
    findings = wording.findings
    halts_us = dict(zip(findings.halted_by, findings.halts_us, strict=True))
    minutes = round_to_minutes(findings.longest_halt_us)
    longest = [name for name, us in halts_us.items() if round_to_minutes(us) == minutes]
    groups = [(longest, "all settlement")]
    # Some targets may cause shorter halts, for example because they have a standby site.
    if shorter := [name for name in halts_us if name not in longest]:
        length = long_duration(max(halts_us[name] for name in shorter))
        groups.append(
            (shorter, f"all settlement for {'up to' if len(shorter) > 1 else 'only'} {length}")
        )
    clauses, details = [], []
    for names, what in groups:
        clause = f"an outage of {' or '.join(names)} stops {what}"
        if len(names) > reasons.MAX_NAMES:
            details.append(clause)
            clause = f"outages of {len(names):,} targets stop {what}"
        clauses.append(clause)
    yield Statement(
        "Longest halt",
        long_duration(findings.longest_halt_us),
        summary=clauses[0],
        remark=clauses[1] if shorter else "",
        details=tuple(details),
    )


def _failure_statement(wording: Wording) -> Statement:
    heading = "Largest failure"
    finding = wording.section.failure
    if finding is None:
        return _nothing(wording, heading, "makes a settlement fail")
    outage, setbacks = finding.outage, finding.setbacks
    # A setback is a group of settlements that failed for one reason; the largest comes first. The
    # statement describes those with at least a tenth of its value.
    main = [part for part in setbacks[:MAX_REASONS] if 10 * part.value >= setbacks[0].value]
    briefs = [reasons.describe_failure(part, wording.money, is_brief=True) for part in main]
    summary = remark = ""
    if len(briefs) == 1:
        summary, remark = briefs[0]
    elif briefs:  # Each of the two sentences takes one failure together with its reason.
        summary, remark = (f"{what}: {why}" if why else what for what, why in briefs)
        remark = f"besides, {remark}"
    if len(setbacks) > 1:
        summary = f"of this amount, {summary}"

    details: list[str] = []
    if setbacks[1:] or (main and reasons.has_many_parties(main[0])):
        for setback in main:
            details += reasons.describe_failure(setback, wording.money)
    if rest := sum(setback.count for setback in setbacks[len(main) :]):
        details.append(f"the rest is in {plural(rest, 'further settlement')}")
    if len(finding.equals) > reasons.MAX_NAMES:
        details.append(f"an outage of {' or '.join(finding.equals)} makes as much fail")
    outages = plural(wording.findings.scope.outages, "outage")
    details.append(f"something fails in {finding.failing_outages:,} of the {outages}")
    if finding.are_all_at_auctions:
        details.append("each of these overlaps an auction's bidding or settlement")

    halt = f"; {reasons.stop(outage)}" if outage.halt_us >= HALT_US else ""
    amount = wording.largest_failure(outage)
    named = _named(outage, halt + _ties(finding.equals, "make as much fail", "makes as much fail"))
    return Statement(
        heading, amount, named, summary, remark, tuple(details), is_loss=True, source=outage
    )


def _lateness_statements(wording: Wording) -> Iterator[Statement]:
    """Yield the outage after which settlement finishes latest. If another outage pushes more value
    past the close, yield that one first."""
    heading, scope = "Latest finish", wording.findings.scope
    close = "the close" if scope.hours else "midnight"
    finding = wording.section.finish
    if finding is None:
        yield _nothing(wording, heading, f"makes anything settle after {close}")
        return
    if (overrun := wording.section.overrun) and overrun.value > finding.value:
        yield Statement(
            f"Most after {close}",
            wording.amount(overrun.value),
            _named(overrun.outage),
            f"it settles up to {hours(overrun.late_us // MINUTE_US)} late",
            source=overrun.outage,
        )
    end = finding.finish
    time = f"{end:%H:%M}"
    if finding.outage.start and finding.outage.start.date() != end.date():
        time += f" on {end:%A} {end.day} {end:%B}"
    summary = f"{wording.amount(finding.value)} settles after {close}, by about {time}"
    advice = ""
    if finding.outlasts_close:
        summary += ", because the outage ends too late"
        if not scope.starts_tried:  # a search would have tried the last possible start
            advice = "a later start could finish later still"
    length = hours(finding.late_us // MINUTE_US)
    named = _named(finding.outage)
    yield Statement(heading, f"{length} late", named, summary, advice, source=finding.outage)

"""Puts the outcome of a run into a closing line, and lists the notes that follow that line."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import Final, Literal, NamedTuple

from msgspec import UNSET

from chainsim.report.wording.network.quorum import quorum_verdict
from chainsim.report.wording.settlements import credit as credit_wording
from chainsim.report.wording.settlements import money as wording
from chainsim.report.wording.settlements.obligations import still_due
from chainsim.results.figures.run_result import RunResult
from chainsim.results.judging.outcome import (
    gravely_censored,
    idle_faults,
    outcome_of,
    untested_faults,
)
from chainsim.results.values.highlights import Unserved
from chainsim.results.values.money.orders import ORDER_NOUNS
from chainsim.results.values.outcome import Concern, Failure, Outcome
from chainsim.results.values.service.periods import LONG_OUTAGE_US, OUTAGE_STATES, Outage, Service
from chainsim.results.values.summary import IGNORED, CheckLine, FaultLine, NodeLine, RunSummary
from chainsim.results.wording import branches as fork_wording
from chainsim.results.wording.changes import outage_of
from chainsim.simulation.meter import ResourceUse
from chainsim.support.exit_codes import ExitCode
from chainsim.support.text.prose import first_few, listed
from chainsim.support.text.quantities import long_duration, plural
from chainsim.support.text.scales import spoken

VERDICTS: Final[dict[int, str]] = {
    0: "everything holds",
    1: "an expectation fails",
    3: "SAFETY IS VIOLATED",
    4: "LIVENESS IS VIOLATED",
    5: "the replay diverged",
    130: "interrupted; what was done so far is kept",
}
"""The verdict text for each exit code."""

FAILURES: Final[dict[Failure, str]] = {
    "safety": "safety is violated",
    "liveness": "the network stalls",
}

UNTESTED: Final = "met no request and caused no outage"
"""The reason why a fault is untested."""
UNTESTED_LIMIT: Final = "no fault put it to the test"
"""The reason why a limit on outages is untested."""

MAX_PHRASES: Final = 3
"""The number of concerns and notes that the closing line has beside its result."""

RESOURCES: Final = {"cpu": "CPU", "link": "link", "downlink": "downlink", "disk": "disk"}

MAX_REASONS: Final = 2
"""The closing line gives at most this many reasons why faults did nothing."""

MIN_LAG: Final = 3
"""The lag, in blocks, from which the closing line names a validator as behind."""


class Phrase(NamedTuple):
    """A concern in words. Its ``topic`` tells an output which concern it has shown already."""

    topic: Concern | Literal["alarm", "default", "blocked", "money", "stranded", "repair"]
    text: str


def verdict(summary: RunSummary) -> str:
    """The closing line of a run: its outcome, and the first concerns and notes."""
    return "; ".join(_with_notes(summary)[0])


def default(summary: RunSummary) -> Iterator[str]:
    """The phrase on an issuer's default, if there is one."""
    return (phrase.text for phrase in _money(summary) if phrase.topic == "default")


def failed_expectation(run: RunResult | RunSummary) -> str:
    """Name the first expectation that fails the run, and count the others; empty if none does."""
    # A step that went wrong comes first, because it may be why a limit is missed.
    failed = sorted((line for line in run.expectations if not line.ok), key=lambda x: not x.step)
    if not failed:
        return ""
    first, *others = failed
    words = f"{first.title} (wanted {first.shown.wanted}, got {first.shown.got})"
    if first.step:
        words = f'the step "{first.step.text}" {first.step.result}'
    return words + (f", and {len(others):,} more" if others else "")


def still_waiting(summary: RunSummary) -> Iterator[str]:
    """Name a request that a user's attack kept waiting. No check need fail for it."""
    oldest = summary.highlights and summary.highlights.oldest_open
    if oldest and oldest.wait_us >= LONG_OUTAGE_US:
        yield f"{oldest.type} of {oldest.party} still waited after {long_duration(oldest.wait_us)}"


def proof(run: RunResult | RunSummary) -> Iterator[str]:
    """Name the proven cheats, unless the account of a fork does. The checks judge only honest
    validators, so their result says nothing of these."""
    if run.culprits and not run.fork:
        yield f"there is signed proof that {listed(first_few(run.culprits))} cheated"


def result_of(summary: RunSummary) -> str:
    """The result of the checks and expectations, after any fork."""
    result = conclusion(outcome_of(summary), summary.exit_code)
    return f"{fork_wording.headline(summary.fork)}; {result}" if summary.fork else result


def headline(summary: RunSummary) -> tuple[str, ...]:
    """The phrases that begin the closing line: the result with its counts, and the first concerns.
    They precede the result, unless it is a violation or a fork, or outweighs them."""
    before, after = list[str](), list[str]()
    for place, phrase in enumerate(_serious(summary)):
        # Without these two, the line would read as if all had been paid and served.
        if place >= MAX_PHRASES and phrase.topic not in ("default", "censored"):
            continue
        leads = {
            ExitCode.OK: phrase.topic != "repair",
            ExitCode.EXPECTATION: phrase.topic in ("default", "blocked", "money"),
        }.get(ExitCode(summary.exit_code))
        (before if leads and not summary.fork else after).append(phrase.text)
    if "censored" not in outcome_of(summary).concerns and not summary.fork:
        after += still_waiting(summary)
    result = "; ".join((f"{result_of(summary)}: {_counts(summary)}", *failures(summary)))
    return (*before, result, *after, *quorum_verdict(summary), *proof(summary))


def failures(run: RunResult | RunSummary) -> Iterator[str]:
    """Name what fails: the violated properties, and an expectation that decides the exit code."""
    if checks := [check.name for check in run.checks if not check.ok and check.kind != "coverage"]:
        yield f"violated: {listed(first_few(checks))}"
    if run.exit_code == ExitCode.EXPECTATION:
        yield f"not met: {failed_expectation(run)}"


def _serious(summary: RunSummary) -> Iterator[Phrase]:
    yield from _money(summary)
    yield from concerns(summary)
    yield from (Phrase("repair", it.repair) for it in counted(summary) if it.judged and it.repair)


def notes(summary: RunSummary) -> list[str]:
    """All that a reader should know beyond the closing line, the most serious first."""
    return _with_notes(summary)[1]


def _with_notes(summary: RunSummary) -> tuple[list[str], list[str]]:
    """The phrases of the closing line, and the notes that follow it."""
    found = (
        *(phrase.text for phrase in _serious(summary)),
        on_branch(summary, wording.blocked(summary.money)),
        on_branch(summary, wording.late(summary.money)),
        on_branch(summary, still_due(summary.obligations)),
        on_branch(summary, wording.delayed(summary.money)),
        *missed_aside(summary),
        *(line.note for line in summary.expectations if line.note),
        *uncounted_wait(summary),
        *remarks(summary),
        *(f"warning: {it}" for it in summary.warnings),
    )
    line = list(headline(summary))
    rest = [it for it in dict.fromkeys(found) if it and it not in line]
    free = max(0, MAX_PHRASES + 1 - len(line))  # one phrase is the result
    return line + rest[:free], rest[free:]


def missed_aside(run: RunResult | RunSummary) -> Iterator[str]:
    """Name the missed expectations about the network that a change by hand has set aside."""
    for line in run.expectations:
        if line.missed_keys:
            yield f"missed, but not required after your changes: {listed(list(line.missed_keys))}"


def remarks(summary: RunSummary) -> Iterator[str]:
    """The notes that are neither about settlements nor a concern of the outcome."""
    yield from losses(summary)
    yield from summary.notes
    yield from expected_wait(summary)
    yield from (fault.note for fault in summary.faults if fault.note)
    yield from full_windows(summary.service)
    yield from saturation(summary.resources)
    yield from laggards(summary)


def full_verdict(summary: RunSummary) -> str:
    """The closing line followed by all notes, for outputs that have only one text."""
    return "; ".join((verdict(summary), *notes(summary)))


def _counts(summary: RunSummary) -> str:
    """The numbers of checks that hold, and of expectations that are met."""
    checks = [check for check in counted(summary) if check.judged]
    asked = [line for line in summary.expectations if line.asked]
    counts = f"{sum(check.ok for check in checks)} of {len(checks)} checks hold"
    abstentions = Counter(check.abstention for check in counted(summary) if not check.judged)
    if abstentions:
        labels = sorted(abstentions, reverse=True)
        counts += f" ({', '.join(f'{abstentions[label]} {label}' for label in labels)})"
    if summary.ended == "interrupted":
        return f"{counts}; expectations are not judged"
    if asked:
        counts += f", {sum(line.is_met for line in asked)} of {len(asked)} expectations are met"
    lines = (line for line in summary.expectations if line.missed_keys is UNSET)
    skipped = [line.subject for line in lines if not line.applicable]
    reasons = []
    if "set_aside" in skipped:
        # Up to release 0.14.0, they were not judged, and even their number is unknown.
        skipped.remove("set_aside")
        reasons.append("your changes set some aside")
    if untested := sum(bool(line.untested) for line in asked):
        reasons.append(f"{untested} untested")
    if asked and skipped:
        reasons.append(f"{len(skipped)} not applicable")
    return f"{counts} ({', '.join(reasons)})" if reasons else counts


def conclusion(found: Outcome, exit_code: int) -> str:
    """The result of the checks and expectations, in a few words."""
    if exit_code or found.tone == "good":
        return VERDICTS.get(exit_code, f"exit code {exit_code}")
    if not found.violated:
        return "no violation found" if found.judged else "nothing could be judged"
    words = ["it fails as the scenario expects"] * (found.violated != found.ignored)
    failures = dict(FAILURES)
    if "censored" in found.concerns:  # the network may well serve all other requests
        failures["liveness"] = "liveness is violated"
    if ignored := " and ".join(failures[kind] for kind in found.ignored):
        words.append(f"{ignored}, which the scenario ignores")
    return "; ".join(words)


def money(run: RunResult | RunSummary) -> Iterator[str]:
    """Phrases on the money that failed, was late or went elsewhere, and on the cause."""
    return (phrase.text for phrase in _money(run))


def on_branch(run: RunResult | RunSummary, words: str) -> str:
    """After a fork, a statement on money is true only of the blocks that were measured."""
    return f"{fork_wording.scope(run.fork)}, {words}" if run.fork and words else words


def _money(run: RunResult | RunSummary) -> Iterator[Phrase]:
    for phrase in _harms(run):
        yield phrase._replace(text=on_branch(run, phrase.text))


def _harms(run: RunResult | RunSummary) -> Iterator[Phrase]:
    found, totals = outcome_of(run).concerns, run.money
    is_cut_short = run.ended in ("interrupted", "failed")
    failed = wording.failed(totals, is_cut_short=is_cut_short)
    harms = [failed, wording.late(totals) if "late" in found else ""]
    waiting = wording.still_open(totals) if "open" in found else ""
    harms_lead = any(harms) and totals.has_harm_by_faults
    changed = wording.changed(run.changes, with_party=not harms_lead) if run.changes else ""
    others = wording.missed_bids(totals), wording.extra(totals)
    if escaped := wording.escaped(totals):
        yield Phrase("money", escaped)
    # A default or an order may explain the other failures, and so stands before them.
    if not is_cut_short and (default := wording.defaulted(totals)):
        yield Phrase("default", default)
        if wording.is_only_default(totals):
            harms.remove(failed)
    if totals.blocked and (run.exit_code == ExitCode.EXPECTATION or totals.extension):
        yield Phrase("blocked", wording.blocked(totals))
    if harms_lead:
        before, causes, after = [*harms, waiting], totals.causes, [changed, *others]
    else:
        balances = run.changes.balances if run.changes else ()
        causes = tuple(balance.causes[0] for balance in balances if balance.causes)
        before, after = [changed], [*harms, waiting, *others]
    yield from (Phrase("money", words) for words in before if words)
    if causes:
        yield Phrase("money", wording.main_cause(causes) + outage_of(causes[0]))
    if owed := credit_wording.overnight_explained(totals):
        yield Phrase("money", owed)
    if overflow := wording.queue_overflow(totals):
        yield Phrase("money", overflow)
    yield from (Phrase("money", words) for words in after if words)
    if totals.extension:
        yield Phrase("money", wording.extension(totals))


def concerns(run: RunResult | RunSummary) -> Iterator[Phrase]:
    """A phrase for each concern of a run's outcome other than money, the most serious first."""
    service, work = run.service, run.transactions
    for concern in outcome_of(run).concerns:
        if concern == "diverged":
            yield from coming_stop(run)
            if not run.fork:  # or else the result says it
                who = listed(first_few(line.node for line in run.divergences))
                is_noticed = any(line.noticed_us is not None for line in run.divergences)
                ending = "" if is_noticed else ", and never noticed"
                yield Phrase(concern, f"{who} miscalculated a balance{ending}")
        elif concern == "censored":
            yield _censorship(run.faults)
        elif concern == "untested-order":
            yield Phrase(concern, "the run can't show what might have escaped a delayed order")
        elif concern == "resisted":
            yield Phrase(concern, "a coalition blocked the removal of a member")
        elif concern == "unserved":
            who = listed(first_few(line.party for line in run.unserved))
            yield Phrase(concern, f"{who} had no service, and {business_wait(run.unserved)}")
        elif concern == "outage":
            worst = service.worst_outage(LONG_OUTAGE_US)
            assert worst is not None
            since = run.clock.at(worst.from_us) + while_closed(service, worst)
            outage = f"no service for {worst.length} from {since}{service.rank_of(worst)}"
            yield Phrase(concern, f"{outage} ({worst.explanation})")
        elif concern == "liveness-not-judged":
            details = (check.detail for check in run.checks if check.name == "liveness")
            yield Phrase(concern, f"liveness is not judged: {next(details)}")
        elif concern == "short-outages":
            length, count = long_duration(service.time_us(*OUTAGE_STATES)), len(service.outages())
            yield Phrase(concern, f"no service for {length} in {count:,} short outages")
        elif concern == "unmet":
            yield unmet(run)
        elif concern == "doubt":
            yield from (Phrase(concern, check.doubt) for check in run.checks if check.doubt)
            yield from (Phrase(concern, line.doubt) for line in run.expectations if line.doubt)
        elif concern == "dropped":
            lost, why = plural(work.dropped, "transaction"), ", ".join(work.without_result)
            yield Phrase(concern, f"{lost} got no result ({why})")
        elif concern == "held":
            steps = plural(work.held, "later transaction")
            yield Phrase(concern, f"{steps} still waited for an earlier one")
        elif concern == "idle-faults":
            yield from without_effect(idle_faults(run), MAX_REASONS)
        elif concern == "untested-faults":
            kinds = listed(first_few(fault.kind for fault in untested_faults(run)))
            faults = plural(len(untested_faults(run)), "fault")
            yield Phrase(concern, f"untested: {faults} ({kinds}) {UNTESTED}")
        elif concern == "stuck":
            yield Phrase(concern, "not every honest validator decided a new index after the steps")


def unmet(run: RunResult | RunSummary) -> Phrase:
    """Count the missed expectations that don't fail the run, and name the first few."""
    missed = [line.title for line in run.expectations if line.missed]
    count = plural(len(missed), "expectation")
    return Phrase("unmet", f"the run misses {count}: {listed(first_few(missed))}")


def _censorship(faults: Sequence[FaultLine]) -> Phrase:
    """Say whose requests were kept out. Faults may share a request, so the phrase counts none."""
    entries = [entry for fault in faults for entry in gravely_censored(fault)]
    entries.sort(key=lambda entry: -entry.waited_us)  # only the first few are named
    faked = [entry for entry in entries if entry.faked]
    types = listed(first_few(entry.type for entry in faked or entries))
    parties = listed(first_few(entry.party for entry in faked or entries))
    if faked:
        return Phrase("censored", f"validators faked the success of {types} of {parties}")
    length = long_duration(max(entry.waited_us for entry in entries))
    if sum(entry.count for entry in entries) > 1:
        length = f"up to {length}"
    return Phrase("censored", f"validators censored {types} of {parties}, which waited {length}")


def business_wait(parties: Sequence[Unserved]) -> str:
    """A clause on the longest wait of some parties that have just been named."""
    business = "their business" if parties[1:] else "its business"
    length = long_duration(max(party.longest_wait_us for party in parties))
    if all(party.still_waits for party in parties):
        return f"{business} had waited up to {length} when the run ended"
    return f"{business} waited up to {length}"


def coming_stop(run: RunResult | RunSummary) -> Iterator[Phrase]:
    """Warns if a run ended in service only because its window of blocks was not full yet."""
    signers = run.fork and run.fork.too_few_signers
    if signers and not any(it.state == "no-quorum" for it in run.service.periods[-1:]):
        why = (
            f" once its window of blocks is full: {plural(signers.able, 'validator')} can sign a "
            f"correct checkpoint, but a stable one needs {signers.needed}"
        )
        yield Phrase("diverged", f"the chain will stop{why}")


def while_closed(service: Service, outage: Outage) -> str:
    """A clause for an outage that began and ended outside the opening hours; otherwise empty."""
    is_outside = outage.is_over and not service.counted_us(outage.from_us, outage.until_us)
    return ", while the market was closed" if is_outside else ""


def without_effect(faults: Iterable[FaultLine], max_reasons: int) -> Iterator[Phrase]:
    """A phrase for each kind and reason of faults without effect, up to ``max_reasons``. The
    remaining faults are only counted."""
    idle = Counter((fault.kind, fault.no_effect) for fault in faults if fault.no_effect)
    named = idle.most_common(max_reasons)
    for (kind, reason), count in named:
        yield Phrase("idle-faults", f"{plural(count, f'{kind} fault')} did nothing: {reason}")
    if others := idle.total() - sum(count for _, count in named):
        yield Phrase("idle-faults", f"{plural(others, 'other fault')} did nothing")


def uncounted_wait(summary: RunSummary) -> Iterator[str]:
    """Explain why the longest wait exceeds the slowest finality, if it does by much."""
    waited, counted_us = summary.measured.get("longest_wait"), summary.finality_us.max or 0
    if waited and waited.value - counted_us >= LONG_OUTAGE_US and summary.service.clients:
        yield f"the longest wait was {waited}: finality leaves out users' own downtime"


def losses(summary: RunSummary) -> Iterator[str]:
    """Notes on harm to users that no check, obligation or figure of finality shows."""
    if unsent := summary.figures.get("transactions_never_sent"):
        yield f"{plural(unsent, 'transaction')} could never be sent"
    if summary.settlements is None:
        yield from recorded_losses(summary)
    yield from map(str, summary.settlement.extended_offers or ())
    for auction in summary.settlement.auctions:
        yield from auction.remarks()
        if auction.unsold:
            unsold = spoken(auction.unsold, auction.currency, decimals=summary.obligations.decimals)
            yield (
                f"the auction of {auction.series} left {unsold} "
                "of accepted bids unsold, because pro-rata shares are rounded (pro_rata_step)"
            )
    if any(line.subject == "refusals" and line.wanted == IGNORED for line in summary.expectations):
        yield f"the ledger refused {plural(summary.transactions.failed, 'transaction')}"


def recorded_losses(summary: RunSummary) -> Iterator[str]:
    """What a run up to release 0.5.0 recorded beside its obligations; it may overlap with them."""
    if (missed := summary.settlement.value_date.missed_close) and missed.count:
        sums = [spoken(n, code, decimals=missed.decimals) for code, n in missed.amounts.items()]
        cash = f" ({' and '.join(sums)})" if sums else ""
        yield f"{missed.count:,} of {plural(missed.requested, 'payment')}{cash} missed the close"
    if expired := summary.settlement.dvp.get("expired"):
        yield f"{plural(expired, 'trade')} expired"


def expected_wait(summary: RunSummary) -> Iterator[str]:
    """Say that a step had no chance to overtake the order that was expected to block it."""
    step = summary.highlights and summary.highlights.held_back
    if step and step.is_expected:
        order = ORDER_NOUNS[step.censored_type]
        others = f" ({step.count - 1:,} more waited likewise)" if step.count > 1 else ""
        yield f"a step of {step.party} waited for the {order} that then blocked it{others}"


def full_windows(service: Service) -> Iterator[str]:
    """Say for how long the clients' request windows limited the throughput, if they did."""
    if limited := [period for period in service.periods if period.reason.kind == "windows-full"]:
        length = long_duration(sum(period.length_us for period in limited))
        yield f"throughput was limited for {length} because {limited[0].cause}"


def laggards(summary: RunSummary) -> Iterator[str]:
    """The run's ``lag``. It has none after a fork: a shorter branch is not behind a longer one.
    Nor has a run of the protocol alone, which ends without waiting for anyone to catch up."""
    if not (summary.fork or summary.has_unrecorded_fork or summary.schedule):
        yield from lag(summary.nodes, summary.faults, summary.observers)


def lag(
    nodes: Sequence[NodeLine], faults: Sequence[FaultLine] = (), observers: Sequence[NodeLine] = ()
) -> Iterator[str]:
    """Name the running validator, and the observer, that ends furthest behind the others.

    A validator with a Byzantine behaviour is never named, since it need not follow the chain.
    """
    byzantine = {id_ for fault in faults if fault.behaviour and fault.began for id_ in fault.nodes}
    top = max((node.height for node in nodes), default=0)
    for kind, group in (("", nodes), ("observer ", observers)):
        following = (it for it in group if it.up and not it.removed and it.id not in byzantine)
        if behind := [it for it in following if top - it.height >= MIN_LAG and not it.standing]:
            last = min(behind, key=lambda node: node.height)
            others = f" ({plural(len(behind) - 1, 'other')} behind too)" if behind[1:] else ""
            yield f"{kind}{last.id} ends {top - last.height:,} blocks behind{others}"


def saturation(resources: Sequence[ResourceUse]) -> Iterator[str]:
    """Names, for each kind of resource, the node at which it was saturated for longest."""
    for resource, label in RESOURCES.items():
        uses = [use for use in resources if use.resource == resource and use.saturated_us]
        if uses:
            worst = max(uses, key=lambda use: use.saturated_us)
            others = f" (also at {plural(len(uses) - 1, 'other node')})" if uses[1:] else ""
            length = long_duration(worst.saturated_us)
            yield f"the {label} of {worst.node} was saturated for {length}{others}"


def counted(summary: RunSummary) -> tuple[CheckLine, ...]:
    """The checks that decide the verdict; an interrupted run ignores coverage checks."""
    whole = summary.ended != "interrupted"
    return tuple(check for check in summary.checks if whole or check.kind != "coverage")

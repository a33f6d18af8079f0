"""Turns a run's concerns into phrases for its summary, except those about money.

A *concern* is a reason to warn about a run even if no check failed, such as a long outage or a
fault that did nothing. ``outcome_of`` lists them by name, the most serious first. ``harms.py`` has
the phrases on money.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import Final, Literal, NamedTuple

from chainsim.report.wording.network.load_stages import passing_backlog
from chainsim.report.wording.network.steady_load import offer
from chainsim.report.wording.outcome.shortfalls import shortfall_clause
from chainsim.results.figures.run_result import RunResult
from chainsim.results.judging.outcome import (
    idle_faults,
    loads_that_fell_behind,
    loads_with_a_passing_backlog,
    loads_without_accepted_calls,
    outcome_of,
    serious_censorship,
    untested_faults,
)
from chainsim.results.values.highlights import Unserved
from chainsim.results.values.money.setbacks import Setback
from chainsim.results.values.outcome import Concern
from chainsim.results.values.service.periods import (
    HALTED_STATES,
    LONG_OUTAGE_US,
    OUTAGE_STATES,
    Outage,
    Service,
)
from chainsim.results.values.summary import FaultLine, RunSummary
from chainsim.support.text.prose import first_few, join_with_and
from chainsim.support.text.quantities import long_duration, plural

UNTESTED: Final = "met no request and caused no outage"
"""Describes a fault that the run did not put to the test: it overlapped with no request."""

OVERTAKEN: Final = "a transaction overtook an authority's order"

MAX_REASONS: Final = 2
"""The summary's last line gives at most this many reasons why faults did nothing."""


class Phrase(NamedTuple):
    """The text on one concern. Callers use its ``topic`` to avoid reporting a concern twice."""

    topic: (
        Concern | Literal["alarm", "default", "overtaken", "blocked", "money", "stranded", "repair"]
    )
    text: str
    setbacks: Sequence[Setback] = ()
    """The groups of failed or late settlements whose cause the text already gives."""


def concerns(run: RunResult | RunSummary) -> Iterator[Phrase]:
    """Yields a phrase for each concern other than money, the most serious first."""
    work = run.transactions
    for concern in outcome_of(run).concerns:
        if concern == "diverged":
            yield from impending_halt_phrases(run)
            if not run.fork:  # after a fork, the verdict already says this
                who = join_with_and(first_few(line.node for line in run.divergences))
                is_noticed = any(line.noticed_us is not None for line in run.divergences)
                ending = "" if is_noticed else ", and never noticed"
                yield Phrase(concern, f"{who} miscalculated a balance{ending}")
        elif concern == "shortfall":  # Only the first; the summary has rows for the others.
            yield Phrase(concern, shortfall_clause(run.shortfalls[0], run.clock))
        elif concern == "no-call-accepted":
            calls = plural(sum(load.arrivals for load in loads_without_accepted_calls(run)), "call")
            yield Phrase(concern, f"the ledger accepted none of a load's {calls}")
        elif concern == "censored":
            yield _censorship(run.faults)
        elif concern == "untested-order":
            yield Phrase(concern, "the run can't show what might have escaped a delayed order")
        elif concern == "resisted":
            yield Phrase(concern, "a coalition blocked the removal of a member")
        elif concern == "unserved":
            who = join_with_and(first_few(line.party for line in run.unserved))
            yield Phrase(concern, f"{who} had no service, and {business_wait(run.unserved)}")
        elif concern == "outage":
            service = run.service.of_longest_outage
            worst = service.worst_outage(LONG_OUTAGE_US)
            assert worst is not None
            since = run.clock.at(worst.from_us) + closed_hours_clause(service, worst)
            outage = f"no service for {worst.length} from {since}{service.rank_of(worst)}"
            yield Phrase(concern, f"{outage} ({worst.explanation})")
        elif concern == "liveness-not-judged":
            details = (check.detail for check in run.checks if check.name == "liveness")
            yield Phrase(concern, f"liveness is not judged: {next(details)}")
        elif concern == "short-outages":
            service = run.service.measured
            length, count = long_duration(service.time_us(*OUTAGE_STATES)), service.outage_count
            yield Phrase(concern, f"no service for {length} in {count:,} short outages")
        elif concern == "behind":
            offers = join_with_and(first_few(map(offer, loads_that_fell_behind(run))))
            yield Phrase(concern, f"the network falls behind a load of {offers}")
        elif concern == "backlog":
            yield Phrase(concern, passing_backlog(loads_with_a_passing_backlog(run)[0]))
        elif concern == "unmet":
            yield unmet(run)
        elif concern == "doubt":
            yield from (Phrase(concern, check.doubt) for check in run.checks if check.doubt)
            yield from (Phrase(concern, line.doubt) for line in run.expectations if line.doubt)
        elif concern == "dropped":
            lost, why = plural(work.dropped, "transaction"), ", ".join(work.without_result)
            yield Phrase(concern, f"{lost} got no result ({why})")
        elif concern == "unanswered":
            requests = plural(work.open, "request")
            yield Phrase(concern, f"{requests} still had no result when the run ended")
        elif concern == "held":
            steps = plural(work.held, "later transaction")
            yield Phrase(concern, f"{steps} still waited for an earlier one")
        elif concern == "idle-faults":
            yield from idle_fault_phrases(idle_faults(run), MAX_REASONS)
        elif concern == "untested-faults":
            kinds = join_with_and(first_few(fault.kind for fault in untested_faults(run)))
            faults = plural(len(untested_faults(run)), "fault")
            yield Phrase(concern, f"untested: {faults} ({kinds}) {UNTESTED}")
        elif concern == "stuck":
            yield Phrase(concern, "not every honest validator decided a new index after the steps")


def has_unmeasured_overtaking(summary: RunSummary) -> bool:
    """Whether a transaction overtook an order, but the run has no escaped value to report. The
    overtaking is then as serious as an escape, whose amount only is unknown."""
    step = summary.held_back
    return step is not None and step.overtook_order and not summary.money.escapes


def unmet(run: RunResult | RunSummary) -> Phrase:
    """Count the missed expectations that don't fail the run, and name the first few."""
    missed = [line.title for line in run.expectations if line.missed]
    count = plural(len(missed), "expectation")
    return Phrase("unmet", f"the run misses {count}: {join_with_and(first_few(missed))}")


def _censorship(faults: Sequence[FaultLine]) -> Phrase:
    """Say whose requests were censored. It gives no count, since several faults may have censored
    the same request."""
    entries = [entry for fault in faults for entry in serious_censorship(fault)]
    entries.sort(key=lambda entry: -entry.waited_us)  # only the first few are named
    faked = [entry for entry in entries if entry.faked]
    types = join_with_and(first_few(entry.type for entry in faked or entries))
    parties = join_with_and(first_few(entry.party for entry in faked or entries))
    if faked:
        return Phrase("censored", f"validators faked the success of {types} of {parties}")
    length = long_duration(max(entry.waited_us for entry in entries))
    if sum(entry.count for entry in entries) > 1:
        length = f"up to {length}"
    return Phrase("censored", f"validators censored {types} of {parties}, which waited {length}")


def business_wait(parties: Sequence[Unserved]) -> str:
    """Returns a clause on the longest wait of these parties, to follow their names."""
    business = "their business" if len(parties) > 1 else "its business"
    length = long_duration(max(party.longest_wait_us for party in parties))
    if all(party.still_waits for party in parties):
        return f"{business} had waited up to {length} when the run ended"
    return f"{business} waited up to {length}"


def impending_halt_phrases(run: RunResult | RunSummary) -> Iterator[Phrase]:
    """Warns if the chain still runs, but must stop: too few validators can sign a correct
    checkpoint, and PBFT orders only a limited window of blocks beyond the last stable one."""
    signers = run.fork and run.fork.too_few_signers
    if signers and not any(period.state in HALTED_STATES for period in run.service.periods[-1:]):
        why = (
            f" once its window of blocks is full: {plural(signers.able, 'validator')} can sign a "
            f"correct checkpoint, but a stable one needs {signers.needed}"
        )
        yield Phrase("diverged", f"the chain will stop{why}")


def closed_hours_clause(service: Service, outage: Outage) -> str:
    """A clause for an outage that began and ended outside the opening hours; otherwise empty."""
    is_outside = outage.is_over and not service.counted_us(outage.from_us, outage.until_us)
    return ", while the market was closed" if is_outside else ""


def idle_fault_phrases(faults: Iterable[FaultLine], max_reasons: int) -> Iterator[Phrase]:
    """Yields phrases such as "2 crash faults did nothing: …". Faults are grouped by kind and
    reason. The ``max_reasons`` largest groups get a phrase each, and a last phrase counts the
    rest."""
    idle = Counter((fault.kind, fault.no_effect) for fault in faults if fault.no_effect)
    named = idle.most_common(max_reasons)
    for (kind, reason), count in named:
        yield Phrase("idle-faults", f"{plural(count, f'{kind} fault')} did nothing: {reason}")
    if others := idle.total() - sum(count for _, count in named):
        yield Phrase("idle-faults", f"{plural(others, 'other fault')} did nothing")

"""Chooses the sentences with which a run's short summary opens.

The opening normally has two sentences, such as "Two payments failed. At 10:00, service stopped for
5 min." The first is about the worst *concern* (a reason to warn the reader). The second is about
another kind of *loss* (see ``_loss_phrases``), or else about the network's service. If there is no
loss, the opening says which parties had no service, and how many settlements were *delayed*. A
delayed settlement had to wait, but unlike a *late* one it missed no deadline. No sentence names a
fault, because the timeline below the opening has a row for each fault.

The opening is longer in two cases. It reports all *alarms* (failed checks, or an early end) and
payment defaults, however many there are. And it always reports an outage that the run's requests
missed, or one after a *shortfall* (a vault holds less than its tokens represent).

A ``Story`` has the facts of the run. A ``Phrase`` is a clause with its topic, and with the
*setbacks* (groups of failed or late settlements) that it explains. The topic "unserved" is about
parties that had no service while others did. A phrase with an empty text is dropped.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from chainsim.report.wording.names import Names
from chainsim.report.wording.network.faults import format_moment
from chainsim.report.wording.network.permissions import stranded_by_faults
from chainsim.report.wording.outcome.concerns import (
    OVERTAKEN,
    Phrase,
    business_wait,
    concerns,
    has_unmeasured_overtaking,
)
from chainsim.report.wording.outcome.harms import with_branch_prefix
from chainsim.report.wording.outcome.recovery import Recovery, interruptions
from chainsim.report.wording.outcome.steps import step_clauses
from chainsim.report.wording.settlements import credit as credit_wording
from chainsim.report.wording.settlements import money as wording
from chainsim.report.wording.settlements.changes import gains_phrase
from chainsim.report.wording.story import explanations, orders, setback_clauses, setback_groups
from chainsim.report.wording.story.facts import Story
from chainsim.results.judging.outcome import outcome_of, time_lost_alone_us, untested_faults
from chainsim.results.values.changes import Race
from chainsim.results.values.money.orders import Escape
from chainsim.results.values.money.setbacks import Setback
from chainsim.results.values.service.periods import BRIEF_US, OUTAGE_STATES
from chainsim.results.values.summary import MAX_CLIENTS, RunSummary
from chainsim.results.wording.changes import brief_cause
from chainsim.support.text.prose import first_few, format_times, join_with_and
from chainsim.support.text.quantities import long_duration, plural

MAX_SENTENCES: Final = 2
_FAILURES: Final = ("escaped", "overtaken", "failed", "late", "blocked", "open", "unmet")
"""The topics that report a failure, as opposed to a mere warning."""


def opening(summary: RunSummary, story: Story, names: Names) -> list[Phrase]:
    """Returns the opening's clauses, in order. The rest of the summary checks their topics, so as
    not to repeat what the opening has said."""
    required = [Phrase("default", clause) for clause in explanations.defaults(story)]
    if story.fork or story.is_cut_short or story.outcome.violated or not story.outcome.judged:
        required[:0] = [Phrase("alarm", clause) for clause in (*story.alarms, story.holdings)]
    if story.is_in_doubt:
        return required
    phrases = _worst_concerns(summary, story, names)
    if any(fault.began for fault in summary.effective_faults) or story.recovery.outages:
        has_long_outage = "outage" in story.outcome.concerns
        is_outage_first = has_long_outage and phrases and phrases[0].topic == "unserved"
        phrases.insert(0 if is_outage_first else len(phrases), _outage_phrase(summary, story))
    if summary.changes and (races := summary.changes.races):
        phrases = _with_race(phrases, _race_phrase(summary, races, names), len(races), story)
    changes = summary.changes
    if changes and changes.is_arranged and (gains := gains_phrase(changes, names.party)):
        # What a leader took is the result of such a run, so no other loss may crowd it out.
        others = [phrase for phrase in phrases if phrase.topic != "changed"]
        phrases = [Phrase("changed", with_branch_prefix(summary, gains)), *others]
    is_calm = not (required or story.outcome.concerns)
    if delays := _delay_clause(summary):
        phrases = _with_delays(phrases, _with_absence(summary, names, delays), story)
    else:
        phrases.append(Phrase("money", _all_is_well(summary, names, is_calm=is_calm)))
    shown = _cut_to_size(required, phrases, story)
    if summary.service.has_missed_outages and all(phrase.topic != "outage" for phrase in shown):
        shown.append(_outage_phrase(summary, story))
    return shown


def _worst_concerns(summary: RunSummary, story: Story, names: Names) -> list[Phrase]:
    """Returns the phrases for all losses or, if there is none, for the worst other concern. Blocked
    payments, stranded holdings and unserved parties are added where the reader needs them."""
    losses = _loss_phrases(summary, story, names)
    candidates = [*losses, *_other_concerns(summary, story, names)]
    phrases = losses or candidates[:1]
    if losses and all(loss.topic != "failed" for loss in losses):
        phrases += (phrase for phrase in candidates if phrase.topic == "blocked")
    if stranded := _stranded_phrase(summary, story, names):
        # Stranded holdings rank below any failure, and replace the mere warnings.
        phrases = [phrase for phrase in phrases if phrase.topic in _FAILURES] + [stranded]
    absent_us = max((line.absent_us for line in summary.unserved), default=0)
    down_us = summary.service.down_us  # Only the outages that the requests met explain a loss.
    reported = phrases[0].setbacks if phrases else ()
    has_cause = bool(reported) and all(setback.cause for setback in reported)
    if not (story.money.is_compared or has_cause) and absent_us > down_us:
        # The loss has no known cause, so readers will assume that the next sentence gives it. Some
        # parties were without service for longer than the network was down, so mention them next.
        phrases += (phrase for phrase in candidates[1:] if phrase.topic == "unserved")
    return phrases


def _with_race(phrases: list[Phrase], race: Phrase, lost_races: int, story: Story) -> list[Phrase]:
    """Inserts the phrase ``race`` (see ``_race_phrase``), and removes the phrases that it explains.

    A race always explains the changed balances. It explains the failed settlements too, unless
    these outnumber the ``lost_races``.
    """
    failures = sum(setback.count for setback in setback_groups.setbacks_in_column(story, "failed"))
    explained = ("changed", "failed") if failures <= lost_races else ("changed",)
    phrases = [phrase for phrase in phrases if phrase.topic not in explained]
    position = sum(phrase.topic in _FAILURES for phrase in phrases)
    return [*phrases[:position], race, *phrases[position:]]


def _with_delays(phrases: list[Phrase], clause: str, story: Story) -> list[Phrase]:
    """Adds the ``clause`` on absences and delays, before ``_cut_to_size`` shortens the list.

    If "the network kept serving" would crowd the clause out, the two are joined. But if the faults
    may have caused a loss, the clause goes last, where it may be cut.
    """
    topics = [phrase.topic for phrase in phrases]
    if story.money.has_harm_by_faults:
        return [*phrases, Phrase("money", clause)]
    # The clause names the unserved parties itself, and a later row of the summary has their wait.
    if "unserved" in topics:
        position = topics.index("unserved")
        return [*phrases[:position], Phrase("money", clause), *phrases[position + 1 :]]
    is_full = len(phrases) == MAX_SENTENCES and topics[-1] == "outage"
    if is_full and phrases[-1].text and not story.recovery.outages:
        return [*phrases[:-1], Phrase("outage", f"{phrases[-1].text}, but {clause}")]
    return [*phrases, Phrase("money", clause)]


def _cut_to_size(required: list[Phrase], phrases: list[Phrase], story: Story) -> list[Phrase]:
    """Returns all ``required`` phrases, and as many of the others as ``MAX_SENTENCES`` allows."""
    required = [phrase for phrase in required if phrase.text]
    room = max(0, MAX_SENTENCES - len(required))
    phrases = [phrase for phrase in phrases if phrase.text]
    if story.recovery.outages and any(phrase.topic == "shortfall" for phrase in phrases[:room]):
        # A vault's shortfall says nothing about the network, so the outage is reported as well.
        phrases = [phrase for phrase in phrases if phrase.topic not in ("unserved", "money")]
        return required + phrases
    return required + phrases[:room]


def _loss_phrases(summary: RunSummary, story: Story, names: Names) -> list[Phrase]:
    """Returns a phrase for each kind of loss: value that escaped an authority's order (such as a
    freeze that a fault delayed), settlements that failed, and settlements that were late.

    Losses that the faults may have caused come before those that happen *anyway*, that is, also in
    the run without faults. Within each group, money comes before commodities.
    """
    money = story.money
    losses: list[tuple[bool, bool, Phrase]] = []  # (is_anyway, is_commodity, phrase)

    def add(phrase: Phrase, parts: Sequence[Escape | Setback]) -> None:
        is_anyway = all(isinstance(part, Setback) and part.origin == "anyway" for part in parts)
        is_commodity = all(wording.is_commodity(money, part.asset) for part in parts)
        losses.append((is_anyway, is_commodity, phrase))

    if money.escapes:
        clause = (
            wording.escaped_phrase(money)
            if len(money.escapes) > 1
            else next(orders.escape_clauses(story))
        )
        add(Phrase("escaped", clause), money.escapes)
    if has_unmeasured_overtaking(summary):
        overtaking = next(orders.held_back_clauses(summary, names))
        losses.append((False, False, Phrase("overtaken", f"{OVERTAKEN}: {overtaking}")))
    topics = story.outcome.concerns
    is_only_default = wording.defaulted_phrase(money) and wording.is_only_default(money)
    if ("unpaid" in topics or "failed" in topics) and not is_only_default:
        failures = setback_groups.setbacks_in_column(story, "failed")
        phrase = Phrase("failed", explanations.explain_setbacks(story, failures), failures)
        if not phrase.text:
            total = Phrase("failed", wording.failed_or_blocked_phrase(summary.money))
            phrase = explanations.with_shared_cause(story, "failed", total)
        add(phrase, [setback for setback in failures if not setback.is_rightly_blocked])
    if "late" in topics:
        late = setback_groups.setbacks_in_column(story, "late")
        phrase = Phrase("late", explanations.explain_setbacks(story, late), late)
        if not phrase.text:
            total = Phrase("late", wording.late(summary.money))
            phrase = explanations.with_shared_cause(story, "late", total)
        add(phrase, late)
    losses.sort(key=lambda loss: loss[:2])
    if summary.effective_faults:
        # Drop the losses that happen anyway, so that they don't crowd out the effects of the
        # faults. They are at the end of the list. Keep one if there is no other loss.
        del losses[max(1, sum(not is_anyway for is_anyway, _, _ in losses)) :]
    return [phrase for _, _, phrase in losses]


def _race_phrase(summary: RunSummary, races: Sequence[Race], names: Names) -> Phrase:
    """Names the winner, loser and cause of the first race that the faults decided. Buyers race for
    *headroom*, the room that is left under a limit on the holders of a series."""
    race, *others = races
    winner, loser = names.party(race.winner), names.party(race.loser)
    words = f"{winner} got the last headroom in {race.series} instead of {loser}"
    words += f", {setback_clauses.because_clause(names.in_cause(race.cause))}"
    if others:
        words += f"; {plural(len(others), 'other purchase')} lost such a race"
    return Phrase("changed", with_branch_prefix(summary, words))


def _stranded_phrase(summary: RunSummary, story: Story, names: Names) -> Phrase | None:
    """Names the holdings that are *stranded* at a custodian that has lost its licence. Only those
    due to the faults are named, unless there is no run without faults to compare with."""
    clause = stranded_by_faults(summary, names)
    if summary.effective_faults and not story.money.is_compared:
        clause = next(iter(story.stranded), "")
    return Phrase("stranded", clause) if clause else None


def _other_concerns(summary: RunSummary, story: Story, names: Names) -> Iterator[Phrase]:
    """Yields the phrases that can open the summary if there is no loss, the worst first."""
    if summary.money.blocked and not summary.ok:  # blocked payments explain the failed actions
        yield Phrase("blocked", wording.blocked(summary.money))
    if "open" in story.outcome.concerns:  # This clause states an amount, so it precedes the next.
        yield Phrase("open", wording.still_open(summary.money))
    for clause in step_clauses(summary, names):
        yield Phrase("unmet", clause)
    missed = [line for line in summary.expectations if not (line.is_met or line.clause)]
    if missed and not story.outcome.violated:
        titles = join_with_and(first_few(line.title for line in missed))
        yield Phrase("unmet", f"the run misses {plural(len(missed), 'expectation')}: {titles}")
    for phrase in warnings(summary):
        if phrase.topic == "unserved":
            who = names.of(line.party for line in summary.unserved)
            wait = business_wait(summary.unserved)
            yield phrase._replace(text=f"for a time, {who} had no service, and {wait}")
        elif phrase.topic == "changed":
            gains = gains_phrase(summary.changes, names.party) if summary.changes else ""
            text = with_branch_prefix(summary, gains) or phrase.text
            yield phrase._replace(text=text + _because_of_move(summary, names))
        elif phrase.topic == "diverged":  # It begins with an id, which must not be capitalised.
            yield phrase._replace(text=f"after a software bug, {phrase.text}")
        elif phrase.topic not in ("outage", "short-outages", "idle-faults", "untested-faults"):
            # The sentence on the service has the outages, and each fault without effect has a row.
            yield phrase
    if not story.outcome.concerns:
        yield from (Phrase("stranded", clause) for clause in story.stranded)


def _because_of_move(summary: RunSummary, names: Names) -> str:
    """Returns ", because …" if all changed balances are due to one investor's move to another
    custodian. The timeline shows only faults, so the reader would not otherwise learn of it."""
    balances = summary.changes.balances if summary.changes else ()
    causes = [cause for balance in balances for cause in balance.causes]
    if len({cause.family for cause in causes}) != 1 or not causes[0].move:
        return ""
    return f", because {brief_cause(names.in_cause(causes[0]))}"


def warnings(summary: RunSummary) -> list[Phrase]:
    """Returns a phrase for each concern other than failed and late settlements, the worst first."""
    money, topics = summary.money, outcome_of(summary).concerns
    changed = wording.changed(summary.changes, with_party=False) if summary.changes else ""
    of_money = (
        Phrase("overnight", credit_wording.explain_overnight_credit(money)),
        Phrase("changed", changed),
        Phrase("open", wording.still_open(money)),
        Phrase("missed-bids", wording.missed_bids(money)),
        Phrase("extended", wording.extension(money)),
    )
    phrases = [
        phrase._replace(text=with_branch_prefix(summary, phrase.text)) for phrase in of_money
    ]
    phrases += concerns(summary)
    phrases = [phrase for phrase in phrases if phrase.topic in topics]
    return sorted(phrases, key=lambda phrase: topics.index(phrase.topic))


def outage_length(recovery: Recovery) -> str:
    """The length of all outages together."""
    length = long_duration(recovery.down_us)
    return length if recovery.is_over else f"at least {length}"


def downtime_text(summary: RunSummary, recovery: Recovery) -> str:
    """The length of all outages, and the part in opening hours, which alone is ``time_down``."""
    service, words = summary.service.measured, outage_length(recovery)
    if (open_us := service.time_us(*OUTAGE_STATES)) < service.down_us:
        words += f" ({long_duration(open_us)} while open)" if open_us else " while closed"
    return words


def _outage_phrase(summary: RunSummary, story: Story) -> Phrase:
    """One sentence on all outages."""
    recovery = story.recovery
    if not recovery.outages:
        if not recovery.is_observed:
            return Phrase("outage", "availability is unknown")
        if story.outcome.violated:
            return Phrase("outage", "")
        if all(fault.untested for fault in summary.effective_faults) and untested_faults(summary):
            return Phrase("outage", "no request met a fault, so the service is untested")
        return Phrase("outage", "the network kept serving")
    if summary.service.has_missed_outages:
        return _missed_outage_phrase(summary, recovery)
    outages, length = interruptions(summary), outage_length(recovery)
    if recovery.outages > 1:
        words = f"service stopped {format_times(recovery.outages)}, for {length} in all"
    else:
        words = f"at {format_moment(summary, outages[0].from_us)}, service stopped for {length}"
    if not recovery.is_over:
        words += ", and had not resumed when the run ended"
    elif recovery.is_out_of_hours:
        words += ", while the market was closed"
    elif recovery.is_only_failover and recovery.outages == 1:
        words += ", until a new leader took over"
    return Phrase("outage", words)


def _missed_outage_phrase(summary: RunSummary, recovery: Recovery) -> Phrase:
    """One sentence on outages that the probe met, and the run's own requests did not."""
    length = outage_length(recovery)
    if recovery.outages > 1:
        words = f"{format_times(recovery.outages)}, for {length} in all"
    else:
        words = f"for {length} from {format_moment(summary, interruptions(summary)[0].from_us)}"
    if recovery.is_out_of_hours:
        words += ", while the market was closed"
    own_us = summary.service.down_us
    met = f"only {long_duration(own_us)}" if own_us else "none"
    words = f"a steady user would have found the service down {words}"
    return Phrase("outage", f"{words}; this run's requests met {met} of that")


def _delay_clause(summary: RunSummary) -> str:
    """Counts the delayed settlements, preferably those due to the faults; empty without any."""
    money, prefix = summary.money, ""
    delays = wording.delays_by_faults(money)
    if not delays.settlements:
        delays = wording.all_delays(money)
        prefix = "with or without the faults, " if summary.effective_faults else ""
    if not delays.settlements:
        return ""
    bound = "at least " if money.has_waiting_rows else ""
    count = f"{bound}{delays.settlements:,} of {plural(money.count('due'), 'settlement')}"
    words = f"{prefix}{count} {'were' if delays.settlements > 1 else 'was'} {delays.predicate}"
    if _has_settled_all(summary) and money.details.had_deadlines:
        return f"{words} without missing a deadline"
    return words


def _with_absence(summary: RunSummary, names: Names, clause: str) -> str:
    """Prefixes ``clause`` with the parties that had no service while the others did. If some of
    those parties had business that waited long (``summary.unserved``), only they are named."""
    lost_us = {line.party: line.absent_us for line in summary.unserved}
    if not lost_us:
        lost_us = {id_: us for id_, us in time_lost_alone_us(summary).items() if us >= BRIEF_US}
    if not lost_us:
        return clause
    lengths = set(map(long_duration, lost_us.values()))
    length = "up to " * (len(lengths) > 1) + long_duration(max(lost_us.values()))
    who = names.of(lost_us)
    if len(lost_us) == MAX_CLIENTS:  # The summary's list is full, so it may omit some clients.
        who = f"at least {MAX_CLIENTS} parties"
    # ``lost_us`` excludes the network's outages. Their sentence may come before or after this one.
    when = " while the network was up" if summary.service.down_us else ""
    return f"for {length}, {who} had no service{when}; {clause}"


def _has_settled_all(summary: RunSummary) -> bool:
    """Whether every planned settlement is known to have settled, and none of them late."""
    money = summary.money
    is_complete = bool(money.totals) and money.count("on_time") == money.count("due")
    return is_complete and money.source == "plan" and not summary.transactions.open


def _all_is_well(summary: RunSummary, names: Names, *, is_calm: bool) -> str:
    """Says that everything settled, if that is known. Failing that, it says "no faults were
    injected" if that is true and the run ``is_calm`` (it has no alarm or concern)."""
    if not _has_settled_all(summary):
        return "no faults were injected" if is_calm and not summary.faults else ""
    has_unplanned = summary.highlights and summary.highlights.unplanned
    subject = "all planned settlements" if has_unplanned else "all settlements"
    result = "on time" if summary.money.details.had_deadlines else "completed"
    return _with_absence(summary, names, f"{subject} were {result}")

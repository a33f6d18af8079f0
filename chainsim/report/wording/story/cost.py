"""Explains failed and late settlements in the sentences of a run's short summary.

An example is "5.00 EUR failed to settle (2 transfers), because of the faults". The input is a
``Story``, which holds the facts of the run. The terms here are:

- A ``Setback`` stands for the settlements that went wrong in the same way, for the same reason.
- Its *origin* is ``faults``, ``anyway`` (it also happens in the same run without faults) or
  ``unknown`` (there was no such run). The last two are *unattributed*. No sentence mixes them with
  what the faults caused.
- Its ``ground`` is the immediate reason, such as a lack of cash, and its ``cause`` is the root
  cause, such as an outage.
- A *loss* is a setback that the faults caused, or that the run's verdict warns of.
- An *order* is an authority's command, such as a freeze. Value *escapes* if a fault lets it settle
  despite the order.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.report.wording.business import CASH_ISSUE, NOUNS, counted, noun_of, verb_noun
from chainsim.report.wording.names import Names
from chainsim.report.wording.outcome.concerns import Phrase
from chainsim.report.wording.settlements import money as wording
from chainsim.report.wording.settlements.grounds import TWO_SIDED, ledger_reason
from chainsim.report.wording.settlements.obligations import hours
from chainsim.report.wording.story.facts import Story
from chainsim.results.values.changes import Cause, merge_causes
from chainsim.results.values.money.obligations import FAILURES, business_minutes
from chainsim.results.values.money.setbacks import Origin, Setback
from chainsim.results.values.money.totals import Breach, Settlements
from chainsim.results.values.summary import RunSummary
from chainsim.results.wording.changes import brief_cause
from chainsim.results.wording.settlements import format_rounded_amount
from chainsim.support.text.prose import first_few, join_with_and
from chainsim.support.text.quantities import long_duration, plural
from nodes.ledger import transactions as tx
from nodes.ledger.values.codes import E_FREE_BAL, E_FUNDS
from scenarios.values.units import CLOCK_DAY_US

_RESULTS: Final = {"unpaid": ("unpaid",), "failed": ("failed", "unsold"), "late": ("late", "later")}
"""For each warning (*concern*) of the verdict, the values of ``Setback.result`` that it covers.
``later`` means late even without the faults, but more so with them."""

MIN_DELAY_US: Final = 60_000_000
"""One minute. Shorter delays go unreported, and shorter lateness is not rounded to minutes."""

MAX_SETBACKS: Final = 6
"""The number of groups of setbacks that are explained; the rest are counted."""


class Explanation(NamedTuple):
    """The text on a group of setbacks with one cause."""

    text: str
    is_main: bool = False
    """Whether no other text explains this loss, so that even the short summary must show it."""


def setback_explanations(story: Story, opening: Sequence[Phrase]) -> Iterator[Explanation]:
    """Explains the losses, and then other setbacks, such as what an order blocked as intended. It
    leaves out what the summary's ``opening`` sentences have already said."""
    in_opening = [phrase.setbacks for phrase in opening]
    losses, unattributed = _losses(story), _of_origin(story.money, "anyway", "unknown")
    groups = losses + _grouped(setback for setback in unattributed if not _is_loss(story, setback))
    for group in groups[:MAX_SETBACKS]:
        if group in losses and _is_default(group):  # The opening explains every default.
            continue
        clauses = list(filter(None, _clauses(story, group)))
        is_main = group in losses and not (story.is_in_doubt or group[0].is_rightly_blocked)
        if group in in_opening:  # The opening has the first clause.
            clauses, is_main = clauses[1:], False
        elif any(group[0] in setbacks for setbacks in in_opening):  # The opening gave its cause.
            is_main = False
        if clauses:
            yield Explanation("; ".join(clauses), is_main)
    rest = (setback for group in groups[MAX_SETBACKS:] for setback in group)
    if count := sum(setback.count for setback in rest if setback.result != "delayed"):
        yield Explanation(f"{plural(count, 'further settlement')} did not settle on time")


def comparison_hint(summary: RunSummary, story: Story) -> str:
    """Advises a comparison with a run without faults, if only that can show what they caused."""
    # A ground such as a lack of cash may itself be an effect of the faults. Only two grounds can't
    # be: the scenario planned no step for the payment, or planned it too late.
    grounds = {setback.ground for setback in _of_origin(story.money, "anyway", "unknown")}
    may_be_caused = summary.effective_faults and grounds - {"no-step", "planned-late"}
    is_unreliable = story.fork or "safety" in story.outcome.violated
    if not may_be_caused or story.money.is_compared or summary.changes or is_unreliable:
        return ""
    return "a complete run with --set expect.beside=undisturbed shows what the faults added"


def _losses(story: Story) -> list[list[Setback]]:
    """The groups of setbacks that are losses, the worst first."""

    def rank(group: list[Setback]) -> tuple[bool, bool, bool, bool, int]:
        # False sorts first: defaults, the faults' effects, failures, money, then the largest value.
        first = group[0]
        is_commodity = wording.is_commodity(story.money, first.asset)
        value = sum(setback.value for setback in group if setback.asset == first.asset)
        is_late = first.result not in FAILURES
        return not _is_default(group), first.origin != "faults", is_late, is_commodity, -value

    unattributed = _of_origin(story.money, "anyway", "unknown")
    groups = _grouped(_of_origin(story.money, "faults"))
    groups += _grouped(setback for setback in unattributed if _is_loss(story, setback))
    return sorted(groups, key=rank)


def _is_loss(story: Story, setback: Setback) -> bool:
    if setback.is_rightly_blocked:
        # A block by an order is intended. It is a loss only in a failed run, which it may explain.
        return story.outcome.tone == "bad"
    return any(setback.result in _RESULTS.get(concern, ()) for concern in story.outcome.concerns)


def setbacks_in_column(story: Story, column: Breach) -> list[Setback]:
    """Returns the setbacks of one column of the table of settlements: ``failed`` or ``late``."""
    results = FAILURES if column == "failed" else _RESULTS["late"]
    return [setback for setback in story.money.setbacks or () if setback.result in results]


def explain_setbacks(story: Story, setbacks: Sequence[Setback]) -> str:
    """Returns a clause on some setbacks and their cause; empty if their causes differ."""
    if len(_grouped(setbacks)) != 1 or len({setback.origin for setback in setbacks}) > 1:
        return ""
    if setbacks[0].origin == "faults":
        return f"{_setback_clause(story, setbacks)}, {_group_cause_clause(story, setbacks)}"
    return _unattributed_clause(story, setbacks, _sole_payer(setbacks))


def _sole_payer(setbacks: Sequence[Setback]) -> str:
    """The one payer of setbacks whose cause is unknown, so that the reader can relate them to a
    fault. It is empty for a trade, where it would blame the buyer for the seller's failure."""
    first = setbacks[0]
    kinds = {business.kind for setback in setbacks for business in setback.business}
    if first.origin != "unknown" or first.cause or first.lack or not kinds.isdisjoint(TWO_SIDED):
        return ""
    is_sole = first.payers.count == 1 and all(other.payers == first.payers for other in setbacks)
    return first.payers.largest[0] if is_sole else ""


def with_shared_cause(story: Story, column: Breach, total: Phrase) -> Phrase:
    """Adds a "because" clause to ``total``, the phrase on all failed or all late settlements, if
    they share a cause. If only those that the faults caused share one, it is added in brackets."""
    setbacks = setbacks_in_column(story, column)
    if because := _shared_cause(story, setbacks):
        return Phrase(total.topic, f"{total.text}, {because}", setbacks)
    caused = [setback for setback in setbacks if setback.origin == "faults"]
    if not story.money.has_offsets(column) and (because := _shared_cause(story, caused)):
        return Phrase(total.topic, f"{total.text} ({because})", caused)
    return total


def _shared_cause(story: Story, setbacks: Sequence[Setback]) -> str:
    """The clause on the known cause of all ``setbacks``; empty if they have none in common."""
    recorded = (setback.cause for setback in setbacks)
    causes = [cause for cause in recorded if cause and cause.kind != "unknown"]
    if not causes or len(causes) < len(setbacks):
        return ""
    # Absences can be merged ("because A and B were down"), but other causes must be identical.
    if len({cause.family if cause.kind == "absent" else cause.root for cause in causes}) == 1:
        return _group_cause_clause(story, setbacks)
    if all(cause.kind == "outage" or (cause.outage and cause.kind != "absent") for cause in causes):
        return because_clause(Cause("outage"))
    return ""


def defaults(story: Story) -> Iterator[str]:
    """Yield the clauses on every default of an issuer."""
    for group in filter(_is_default, _losses(story)):
        yield from _clauses(story, group)


def _clauses(story: Story, group: Sequence[Setback]) -> Iterator[str]:
    """Yields a clause on what happened to a group of setbacks and why, and then any details."""
    first = group[0]
    if first.origin != "faults":
        yield _unattributed_clause(story, group)
        return
    yield f"{_setback_clause(story, group)}, {_group_cause_clause(story, group)}"
    is_refused = len(group) == 1 and first.result == "failed" and first.code.startswith("E_")
    if first.order or is_refused:
        yield ledger_reason(story.money, first)
    if first.result == "later":
        baseline = _lateness(story.money, max(setback.baseline_us for setback in group), group)
        yield f"without the faults, it settles {baseline}"


def _is_default(group: Sequence[Setback]) -> bool:
    return any(setback.defaults for setback in group)


def _unattributed_clause(story: Story, group: Sequence[Setback], payer: str = "") -> str:
    """Describes setbacks whose origin is ``anyway`` or ``unknown``, with the best known reason."""
    words = _setback_clause(story, group, payer)
    # ``is_offset``: the faults hit these settlements, but others made up for the value.
    # ``is_extra``: they are late, but without the faults they would not settle at all.
    if group[0].is_offset:
        return f"{words}, {_group_cause_clause(story, group)}, but that is no net loss"
    if group[0].is_extra:
        words += ", and does not settle at all without the faults"
    elif group[0].origin == "anyway" and not group[0].order:
        words = f"with or without the faults, {words}"
    if "safety" in story.outcome.violated:  # the recorded reason can't be relied on
        return words
    if group[0].cause:
        words += f", {_group_cause_clause(story, group)}"
    elif story.cause_of_steps and _waited_for_steps(story, group[0]):
        words += f", because {story.cause_of_steps}"
    elif reason := ledger_reason(story.money, *group):
        words += f": {reason}"
    return words


def _waited_for_steps(story: Story, setback: Setback) -> bool:
    """Whether a setback is due to scenario steps that were never sent, or still wait at the end."""
    if setback.ground == "not-received" and setback.result == "unpaid":
        verbs = story.verb_business
        return all(verb_noun(verbs, entry.kind, entry.series) for entry in setback.business)
    return setback.ground == "not-sent"


def escape_clauses(story: Story) -> Iterator[str]:
    """Yield clauses on the value that escaped each order."""
    fates = iter(story.order_fates)
    for escape in (story.money.escapes or ())[:MAX_SETBACKS]:
        value = format_rounded_amount(story.money, escape.value, escape.asset)
        fate = next(fates, "other")
        if fate == "lifted":
            yield f"{value} settled after {escape.order} had been lifted"
            yield f"{value} counts as escaped, because the order blocks it without the faults"
        elif escape.buyers:
            purchases = (
                f"{plural(escape.count, 'purchase')} by {join_with_and(first_few(escape.buyers))}"
            )
            yield f"{value} escaped {escape.order}, in {purchases}"
        else:
            yield f"{value} escaped {escape.order}"
        if fate == "unsent":
            yield f"the {tx.NOUNS[escape.order.type]} was never sent"


def held_back_clauses(summary: RunSummary, names: Names) -> Iterator[str]:
    """Yields clauses on a planned step that had to follow another party's step, which was delayed.

    For example, a scenario plans a freeze and then a payment, and a fault delays the freeze. Either
    the payment overtakes it, or the simulator holds the payment back to keep the planned order.
    Such a wait influences the result, so the clauses say how to run without it."""
    step = summary.held_back
    if not step or step.is_expected:
        return
    censored_party = names.party(step.censored_party)
    step = replace(step, party=names.party(step.party), censored_party=censored_party)
    among = f" (one of {step.count:,} overtaken orders)" if step.count > 1 else ""
    if step.blocked == "moved":  # the party changed its custodian
        order = f"the {tx.NOUNS[step.censored_type]} by {step.censored_party}{among}"
        yield f"a move took holdings of {step.party} out of the reach of {order}, which was overdue"
        yield "the escaped value counts only what was then paid or sold"
        return
    if step.blocked == "overtook":
        order = f"the {tx.NOUNS[step.censored_type]} by {step.censored_party}{among}"
        stops = tx.RESTRAINTS[step.censored_type].stops
        act = {"buyers": "bought", "minting": "minted"}.get(stops, "paid")
        yield f"{step.party} still {act} when {order} was {long_duration(step.wait_us)} overdue"
        yield "a run with --set expect.beside=undisturbed measures what escaped"
        return
    if step.blocked:
        yield (
            f"the {noun_of([step.type])} of {step.party} was made to wait for the "
            f"{tx.NOUNS[step.censored_type]} that {step.censored_party} ordered, so this run "
            "can't show whether it would have escaped"
        )
        yield "to let them race, set wait = false on both steps"
        return
    length = "until the end" if step.still_waits else f"for {long_duration(step.wait_us)}"
    yield (
        f"the run assumes that {step.party} cooperates: its {noun_of([step.type])} was held back "
        f"{length}, behind the censored {noun_of([step.censored_type])} of {step.censored_party}"
    )
    yield f"to run without that wait, set wait = false in {step.source}"


def _of_origin(money: Settlements, *origins: Origin) -> list[Setback]:
    """Returns the setbacks with these origins. Delays that met their deadline are left out, unless
    their origin is unknown and they last a minute or more, in a run with 24-hour days."""

    def matters(setback: Setback) -> bool:
        if setback.result != "delayed":
            return True
        is_long = money.details.day_us == CLOCK_DAY_US and setback.longest_us >= MIN_DELAY_US
        return setback.origin == "unknown" and is_long

    setbacks = (setback for setback in money.setbacks or () if setback.origin in origins)
    return list(filter(matters, setbacks))


def _grouped(setbacks: Iterable[Setback]) -> list[list[Setback]]:
    """Groups the setbacks that can share a sentence: those with the same result and explanation."""
    groups: dict[object, list[Setback]] = {}
    for setback in setbacks:
        why: object = setback.ground
        if setback.code.startswith("E_"):
            why = setback.code, setback.limit
        if setback.origin == "faults" or setback.cause:
            why = setback.cause and setback.cause.family
        elif setback.ground == "queued" or setback.code in (E_FREE_BAL, E_FUNDS):
            why = why, setback.asset  # the reason names the payers, who differ by asset
        marks = setback.is_extra, setback.is_offset, setback.is_foreseen
        key = setback.result, setback.order, marks, why
        groups.setdefault(key, []).append(setback)
    return list(groups.values())


def _setback_clause(story: Story, group: Sequence[Setback], payer: str = "") -> str:
    """A clause such as "5.00 EUR failed to settle (2 transfers)"."""
    value = wording.in_assets(story.money, wording.totals_by_asset(group))
    business = _counts_by_kind_text(story, group) + (f", due from {payer}" if payer else "")
    return f"{value} {_result_predicate(story, group)} ({business})"


def _result_predicate(story: Story, group: Sequence[Setback]) -> str:
    """Returns the predicate for a group of setbacks, such as "failed to settle"."""
    first = group[0]
    longest_us = max(setback.longest_us for setback in group)
    if first.order:
        return "was blocked"
    match first.result:
        case "failed":
            return "failed to settle"
        case "unsold":
            return f"of face value {'was still' if story.is_cut_short else 'stayed'} unsold"
        case "unpaid" if first.is_foreseen:
            return "stayed unpaid until the run ended, and so would miss its deadline"
        case "unpaid":
            return (
                f"missed its deadline and {'was still' if story.is_cut_short else 'stayed'} unpaid"
            )
        case "delayed":
            return f"was delayed by {_up_to_prefix(group)}{long_duration(longest_us)}"
    verb = "settled"
    # The result ``later`` means late even without the faults, so they didn't make it miss the
    # close.
    if story.money.missed_close and first.result != "later":
        verb = "missed the close and settled"
    # Give no length for the origin ``anyway``. Older summaries don't record how much of it the
    # faults added.
    if first.origin == "anyway" or not longest_us:
        return f"{verb} late"
    return f"{verb} {_lateness(story.money, longest_us, group)}"


def _up_to_prefix(group: Sequence[Setback]) -> str:
    return "up to " if sum(setback.count for setback in group) > 1 else ""


def _lateness(money: Settlements, late_us: int, group: Sequence[Setback]) -> str:
    """Returns a phrase such as "2 h late". If days are compressed, it scales the time up to a
    24-hour day, and says so."""
    day_us = money.details.day_us or CLOCK_DAY_US
    if day_us == CLOCK_DAY_US and late_us < MIN_DELAY_US:  # rounding up would overstate it
        return f"{_up_to_prefix(group)}{long_duration(late_us)} late"
    words = f"{_up_to_prefix(group)}{hours(business_minutes(late_us, day_us))} late"
    if day_us == CLOCK_DAY_US:
        return words
    return f"{words}, with {long_duration(day_us)} counting as a day"


def _counts_by_kind_text(story: Story, group: Sequence[Setback]) -> str:
    """Counts a group's settlements by kind, such as "2 trades of PIB-5Y and a coupon"."""
    counts = Counter[str]()
    series: dict[str, set[str]] = {}
    for setback in group:
        for business in setback.business:
            verb = verb_noun(story.verb_business, business.kind, business.series)
            noun = verb or NOUNS[business.kind]
            if verb and business.kind == "mint" and setback.asset not in story.money.units:
                noun = CASH_ISSUE
            counts[noun] += business.count
            # The series of a debt is what its payment bought, and not what was owed.
            series.setdefault(noun, set()).add("" if business.kind == "debt" else business.series)
    if not all(setback.business for setback in group):
        return plural(sum(setback.count for setback in group), "settlement")
    words = []
    for noun, count in counts.items():
        name = series[noun].pop() if len(series[noun]) == 1 else ""
        is_named = name and name != group[0].asset
        words.append(counted(count, noun) + (f" of {name}" if is_named else ""))
    return join_with_and(words)


def _group_cause_clause(story: Story, group: Sequence[Setback]) -> str:
    """Returns the "because" clause for a group. If absent parties left securities unsold by bidding
    too late, it says that they missed the auction."""
    cause = merge_causes(setback.cause for setback in group)
    is_absence = cause and cause.kind == "absent" and not (cause.censor or cause.outage)
    results = {setback.result for setback in group}
    if (
        cause
        and is_absence
        and "unsold" in results
        and set(cause.parties) <= set(story.late_bidders)
    ):
        if len(results) > 1:  # The absence may have done the other harm directly.
            return f"{because_clause(cause)} and missed the auction"
        return f"because {join_with_and(first_few(cause.parties))} missed the auction"
    return because_clause(cause)


def because_clause(cause: Cause | None) -> str:
    """A clause that begins with "because"."""
    if cause is None:
        return "because of the faults"
    if (cause.kind, cause.type) == ("fault", "LICENCE_SET"):
        return "because a fault revoked a licence"
    if cause.kind == "fault":
        return f"because of the transactions that a fault made {cause.party} send"
    if cause.kind == "absent" and cause.outage:  # either may have come first
        return f"because {brief_cause(replace(cause, outage=UNSET))} and the network was out"
    return f"because {brief_cause(replace(cause, type=f'a {noun_of([cause.type])}'))}"

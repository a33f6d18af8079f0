"""Puts a stress test's comparison of settings into words, such as whether a later close helped.

A stress test can repeat its outages under several *settings* (variants of the scenario). Each is
judged against the first. A ``Judgement`` has a verdict, such as "helps" or "trade-off", and a
``Shift`` (before and after) for each figure that changed. A setting has three judgements: an
overall one, one for a *normal day* without an outage, and one for the harm that outages add.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from chainsim.report.wording.variants import remedy as remedy_wording
from chainsim.results.judging import remedy
from chainsim.results.judging.remedy import Harm, Judgement, Shift
from chainsim.studies.planning.money import Money
from chainsim.studies.stress.findings.remedies import HALT_US, Setting
from chainsim.support.text.prose import first_few, join_with_and, sentences
from chainsim.support.text.quantities import long_duration, plural

EFFECTS: Final[dict[remedy.Figure, str]] = {
    "value_escaped": "{size} {money} escapes an order",
    "value_unsettled": "{size} {money} fails",
    "mean_delay": "{money} waits {size}",
    "value_settled_late": "{size} {money} settles late",
    "overnight_credit": "{size} credit stays overnight",
}
"""The phrase for a change in each figure, most important first. "Escapes an order" means that it
settles despite a freeze or the like. Delay ranks above late value, which is an unstable figure: it
jumps by a whole payment when an outage ends a moment later."""
_EFFECTIVE: Final = ("helps", "worse", "trade-off")
"""The verdicts which say that a setting changed something."""


def verdict_on(
    setting: Setting, first: Setting, money: Money, *, is_brief: bool = False, results: str = ""
) -> tuple[str, str]:
    """Return a headline with the verdict on ``setting``, and a text with the reasons.

    ``money`` formats amounts. ``is_brief`` leaves out the averages, but keeps the warnings.
    ``results`` is the caller's own clause for the reasons, such as one on the worst outage.
    """
    judgement = setting.judgement
    assert judgement is not None
    verdict, *reasons = remedy_wording.clauses(judgement, money.spoken, setting.change)
    if setting.is_interrupted:
        return sentences([verdict]), sentences(
            ["the test was interrupted, and a verdict needs all its runs", results]
        )
    if not setting.outages:
        return sentences([verdict]), sentences(["the settings have no start in common", results])

    has_effect = judgement.verdict in _EFFECTIVE
    normal_day, in_outages = setting.on_normal_day, setting.in_outages
    assert normal_day is not None
    assert in_outages is not None
    changes_normal_day = normal_day.verdict in _EFFECTIVE
    if judgement.verdict == normal_day.verdict == "helps" and in_outages.verdict == "no-difference":
        verdict += " on a normal day, but not against outages"
    # "Helped" alone would let a reader believe that all harm is gone.
    verdict += _headline_ending(judgement, setting.mean)
    # Choose the reasons. If a normal day changes too, separate that from the effect on outages.
    if has_effect and is_brief:
        reasons = [remedy_wording.ALL_REPAID] if judgement.repays_credit else []
    elif changes_normal_day and not is_brief:
        # Without its shifts, a judgement yields only the verdict (dropped) and general remarks.
        remarks = replace(judgement, improved=(), worsened=())
        reasons = [
            f"on a day without an outage, {_shifts_clause(normal_day, money)}",
            _effect_in_outages(in_outages, money),
            *remedy_wording.clauses(remarks, money.spoken)[1:],
        ]
    elif has_effect:
        if setting.outages > 1:
            reasons[0] = f"{_scope_phrase(first, setting)}, {reasons[0]}"
        if normal_day.verdict == "no-difference":
            reasons.insert(0, "it changes nothing on a day without an outage")
    main_gain = min(judgement.improved, key=_shift_sort_key, default=None)
    if has_effect and main_gain and not is_brief and _depends_on_duration(main_gain):
        reasons.append(
            "what never settles counts as waiting until the run ends, so the percentage depends "
            "on the scenario's duration"
        )
    # Add the warnings, which even brief reasons have.
    reasons += _halt_clauses(first, setting)
    # An average can hide that one outage has become worse, and it doesn't say which.
    if rise := setting.largest_rise:
        outage = " from ".join(filter(None, (rise.target, rise.start)))
        amount = money.spoken(rise.value, rise.asset)
        reasons.append(f"an outage of {outage} now leaves {amount} more unsettled")
    reasons += [*_value_due_warnings(first, setting, money), results]
    # This comes last, because a figure after it would seem to be about a failure of the software.
    if setting.favours_redundancy:
        reasons.append("standby sites and more validators don't help if the software fails")
    return sentences([verdict, _lost_safety_warning(first, setting)]), sentences(reasons)


def _scope_phrase(first: Setting, setting: Setting) -> str:
    """Return the opening words of a reason, which say what its figures are averaged over."""
    scope = "on average over the same outages"
    if any(harm.value_unsettled for harm in (*first.without_outage, *setting.without_outage)):
        scope += ", and counting what fails anyway"
    return scope


def _shifts_clause(judgement: Judgement, money: Money) -> str:
    """Return one clause that lists the figures which improved or worsened."""
    # The verdict is a placeholder: its clause is dropped below.
    bare = Judgement(
        verdict="helps",
        improved=judgement.improved,
        worsened=judgement.worsened,
        assets=judgement.assets,
    )
    return join_with_and(remedy_wording.clauses(bare, money.spoken)[1:])


def _effect_in_outages(judgement: Judgement, money: Money) -> str:
    if judgement.verdict == "no-difference":
        return "an outage adds the same harm under both settings"
    if judgement.verdict == "unknown":
        return "it is unknown whether an outage adds more harm or less"
    return f"of the harm that an outage adds to that on average, {_shifts_clause(judgement, money)}"


def _lost_safety_warning(before: Setting, after: Setting) -> str:
    """Warn if a setting tolerates fewer Byzantine validators, a cost that no outage would show."""
    old, new = before.dishonest_validators, after.dishonest_validators
    if old is None or new is None or new >= old:
        return ""
    tolerated = plural(new, "dishonest validator") if new else "no dishonest validator"
    return (
        f"but the ledger then tolerates {tolerated} instead of {old}, a risk that this test omits"
    )


def _shift_sort_key(shift: Shift) -> tuple[bool, int]:
    """A sort key for shifts: the order of ``EFFECTS``, with figures on urgent payments last."""
    return shift.is_urgent, list(EFFECTS).index(shift.figure)


def _percent_less(gain: Shift) -> int:
    """The percentage by which a figure fell. It is rounded to 100 only if no harm remains."""
    return min(99, round(100 * (1 - gain.after / gain.before))) if gain.after else 100


def _depends_on_duration(shift: Shift) -> bool:
    """Whether a mean delay includes value that never settles, which counts until the run ends."""
    return shift.figure == "mean_delay" and (shift.before_at_least or shift.after_at_least)


def gain_sort_key(judgement: Judgement) -> tuple[bool, int, int, int]:
    """A key that sorts helpful changes by their main gain, the best first."""
    gain = min(judgement.improved, key=_shift_sort_key)
    return *_shift_sort_key(gain), judgement.assets.index(gain.asset), -_percent_less(gain)


def _describe_main_effect(shifts: Sequence[Shift], judgement: Judgement) -> str:
    """Describe the most important shift, as in "40 % less money fails on average"."""
    shift = min(shifts, key=_shift_sort_key)
    if shift.after > shift.before:
        size = "longer" if shift.figure == "mean_delay" else "more"
    elif shift.after or shift.figure == "mean_delay":
        about = "about " if _depends_on_duration(shift) else ""
        size = f"{about}{_percent_less(shift)} % less"
    else:
        size = "no"
    money = "urgent money" if shift.is_urgent else "money"
    phrase = EFFECTS[shift.figure].format(size=size, money=money)
    if shift.after or shift.figure == "mean_delay":  # the worst outage may have changed far less
        phrase += " on average"
    return f"{phrase} in {shift.asset}" if len(judgement.assets) > 1 else phrase


def _headline_ending(judgement: Judgement, harm: Harm) -> str:
    """Return the main effect and its drawbacks, as in ": no money settles late, but as much fails".
    ``harm`` is the mean harm that remains under the setting."""
    if judgement.verdict == "worse":
        return f": {_describe_main_effect(judgement.worsened, judgement)}"
    if judgement.verdict not in ("helps", "trade-off"):
        return ""
    gain = _describe_main_effect(judgement.improved, judgement)
    drawbacks = []
    if losses := [shift for shift in judgement.worsened if shift.figure != "overnight_credit"]:
        drawbacks.append(_describe_main_effect(losses, judgement))
    changed = {shift.figure for shift in (*judgement.improved, *losses) if not shift.is_urgent}
    if "value_unsettled" not in changed and any(part.value_unsettled for part in harm):
        drawbacks.append("as much fails")
    if judgement.overnight:
        drawbacks.append("banks owe the central bank overnight")
    return f": {gain}, but {join_with_and(drawbacks)}" if drawbacks else f": {gain}"


def _halt_clauses(before: Setting, after: Setting) -> Iterator[str]:
    """Yield clauses such as "an outage of v1 no longer stops the ledger" (or "now", "still")."""
    changes = {
        "no longer": [name for name in before.halted_by if name not in after.halted_by],
        "now": [name for name in after.halted_by if name not in before.halted_by],
        "still": [name for name in after.halted_by if name in before.halted_by],
    }
    what = "all settlement" if before.cuts_off_all or after.cuts_off_all else "the ledger"
    for adverb, names in changes.items():
        if not names:
            continue
        words = f"an outage of {' or '.join(first_few(names))} {adverb} stops {what}"
        if adverb == "still" and abs(after.longest_halt_us - before.longest_halt_us) >= HALT_US:
            # A standby site shortens a halt without preventing it.
            old, new = map(long_duration, (before.longest_halt_us, after.longest_halt_us))
            words += f", for up to {new} instead of {old}"
        yield words


def _value_due_warnings(before: Setting, after: Setting, money: Money) -> Iterator[str]:
    """Warn if the settings have different amounts to settle. Less business means less harm, which
    could be mistaken for an improvement."""
    due = {harm.asset: harm.value_due for harm in before.without_outage}
    for harm in after.without_outage:
        old = due.get(harm.asset, 0)
        if abs(harm.value_due - old) > remedy.TOLERANCE * old:
            amounts = [money.spoken(value, harm.asset) for value in (old, harm.value_due)]
            yield f"the settings differ in the value that is due: {join_with_and(amounts)}"


def baseline_loss_sentences(settings: Sequence[Setting], money: Money) -> Iterator[str]:
    """Yield sentences on the value that is unsettled or late even without an outage."""
    if not all(setting.without_outage for setting in settings):
        return
    losses = [
        remedy_wording.losses(setting.without_outage, money.spoken) or "nothing unsettled or late"
        for setting in settings
    ]
    if len(set(losses)) == 1:
        yield f"Without any outage, each setting leaves {losses[0]}."
        return
    for setting, loss in zip(settings, losses, strict=True):
        yield f"Without any outage, setting {setting.name} leaves {loss}."

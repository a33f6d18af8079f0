"""The sentences that introduce a stress test's findings: what was tested, and what goes wrong even
without an outage.

A stress test takes down cities or institutions, one at a time. It may also try *remedies*: changed
settings, each compared with the original, which is ``findings.remedies[0]``. The argument ``money``
is used mainly to format amounts.
"""

from collections.abc import Iterator, Sequence

from chainsim.results.judging.remedy import Harm
from chainsim.studies.planning.money import Money
from chainsim.studies.stress.findings.remedies import Setting
from chainsim.studies.stress.findings.values import Findings
from chainsim.studies.stress.findings.verdicts import gain_sort_key, verdict_on
from chainsim.support.text.prose import first_few, join_with_and, sentences
from chainsim.support.text.quantities import long_duration, plural


def tested(findings: Findings) -> str:
    """Say which targets were taken down, for how long and how often; empty if the test is
    incomplete, or its outages differ in length."""
    scope = findings.scope
    if not scope.length_us or not findings.is_complete:
        return ""
    targets = []
    if scope.cities:
        targets.append("1 city" if scope.cities == 1 else f"{scope.cities:,} cities")
    if institutions := scope.institutions - scope.entry_nodes:
        targets.append(plural(institutions, "institution"))
    if scope.entry_nodes:
        targets.append(plural(scope.entry_nodes, "entry node"))
    if scope.pairs:
        targets.append(plural(scope.pairs, "pair"))
    who = join_with_and(targets)
    if scope.cities + scope.institutions > 1:
        who = f"each of {who}"
    if scope.has_software:
        who = f"{who}, and also the validators' software," if who else "the validators' software"
    when = f", at {scope.starts:,} different times" if scope.starts > 1 else ""
    if scope.days > 1:
        when += f" on {scope.days:,} days"
    if scope.samples > 1:
        when += f", in {scope.samples:,} samples"
    length = long_duration(scope.length_us)
    outages = plural(scope.outages, "outage")
    search = ""
    # Besides the regular start times, a search looks for worse ones; ``peaks`` counts those it
    # kept.
    if scope.peaks:
        search = (
            f"a search tried {plural(scope.starts_tried, 'further start')}, and the worst "
            f"{'one is' if scope.peaks == 1 else f'{scope.peaks:,} are'} among these outages"
        )
    standbys = ""
    if scope.hits_standbys:
        standbys = "an outage that involves an owner or the software includes the standby sites"
    return sentences([f"{who} was taken down for {length}{when}: {outages}", standbys, search])


def describe_baseline(findings: Findings, money: Money) -> str:
    """Say what fails or is late even without an outage, and what banks then owe overnight."""
    text = _describe_baseline_outcome(findings, money)
    debts = [
        money.spoken(harm.overnight_credit, harm.asset)
        for harm in findings.without_outage
        if harm.overnight_credit
    ]
    if debts:
        text += (
            f" Banks owe the central bank {join_with_and(debts)} overnight even without an outage."
        )
    return text.lstrip()


def describe_cash_queue(findings: Findings, money: Money) -> str:
    """Say how much waits in the queue on a normal day, which shows how scarce cash is."""
    waits = [
        f"{money.spoken(part.value, part.asset)} waits for cash before it settles, for "
        f"{long_duration(part.mean_wait_us)} on average"
        for part in findings.queued_without_outage
    ]
    if waits:
        return f"On a day without an outage, {join_with_and(first_few(waits))}."
    if money.has_queue and not any(harm.value_unsettled for harm in findings.without_outage):
        return "Nothing waits for cash on such a day."
    return ""


def losses_anyway(baseline: Harm, money: Money, *, is_mean: bool) -> str:
    """A sentence on what fails or is late without any outage; empty if nothing does."""
    losses = []
    for harm in baseline:
        due = money.spoken(harm.value_due, harm.asset)
        for value, fate in ((harm.value_unsettled, "fails"), (harm.value_settled_late, "is late")):
            if value:
                losses.append(f"{money.spoken(value, harm.asset)} of {due} {fate}")
    if not losses:
        return ""
    return (
        "Even without an outage, "
        f"{join_with_and(first_few(losses))}{' on average' if is_mean else ''}."
    )


def _describe_baseline_outcome(findings: Findings, money: Money) -> str:
    baseline, is_mean = findings.without_outage, findings.scope.samples > 1
    if losses := losses_anyway(baseline, money, is_mean=is_mean):
        return f"{losses} The hold-up and the failure below count only what an outage adds."
    due = [money.spoken(harm.value_due, harm.asset) for harm in baseline if harm.value_due]
    if not due:
        return ""
    total = join_with_and(first_few(due)) + (" on average" if is_mean else "")
    if any(harm.at_least for harm in findings.without_outage):
        return f"Without an outage, none of {total} is late, but some still waits at the end."
    return f"Without an outage, everything settles, and nothing is late: {total}."


def remedy_verdicts(findings: Findings, money: Money) -> Iterator[tuple[str, str]]:
    """Yield the verdict on each remedy, and its reasons."""
    for remedy in findings.remedies[1:]:
        yield verdict_on(remedy.setting, findings.remedies[0].setting, money)


def best_remedy(settings: Sequence[Setting], money: Money) -> str:
    """A headline for a test of several remedies. It names the one that helps most, and the values
    that help less. ``settings`` begins with the original."""
    if len(settings) < 2:
        return ""
    first, *others = settings
    if first.is_interrupted:
        return "It is unknown whether any of the changes helped."
    # Rank the settings that helped; the lowest rank is the largest gain.
    ranks = {
        setting.overrides: gain_sort_key(setting.judgement)
        for setting in others
        if setting.judgement and setting.judgement.verdict == "helps"
    }
    if not ranks:
        choices = " or ".join([others[0].name, *(setting.value for setting in others[1:])])
        return f"Setting {choices} did not clearly help."
    top = min(ranks.values())
    best = next(setting for setting in others if ranks.get(setting.overrides) == top)
    title, _ = verdict_on(best, first, money)
    if weaker := [setting.value for setting in others if ranks.get(setting.overrides, top) != top]:
        title += f" The gain is smaller with {join_with_and(first_few(weaker))}."
    return title

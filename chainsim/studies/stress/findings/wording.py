"""Puts a stress test's ``Findings`` into the sentences that the terminal and the HTML page share.

A stress test takes down each *target*, such as a city or a bank, at many *start* times. Terms:

- A *section* has the findings on one asset.
- An outage's *hold-up* is the most value that waits at one moment because of it. Its *failure* is
  the value that never settles.
- The test ranks outages by one *figure* (a metric), usually the hold-up.
- A *remedy* is an alternative setting to compare, and a *sample* is one tested day with one seed.
- A start is *beyond the budget* if the search for the worst starts had no time left to try it.
"""

from collections import ChainMap
from collections.abc import Collection, Iterator
from typing import Final

from msgspec.structs import replace

from chainsim.results.values.measured import FORMATS
from chainsim.results.values.money.totals import HoldUp
from chainsim.studies.planning.money import Money
from chainsim.studies.stress.findings.analysis import Analysis
from chainsim.studies.stress.findings.values import Findings, Outage, Remedy, Section
from chainsim.studies.stress.ranking import HELD_UP
from chainsim.support.text.prose import first_few, join_with_and, sentences
from chainsim.support.text.quantities import long_duration, percent
from scenarios.tables.metrics import METRICS

ESTIMATE: Final = "~"
"""The prefix of an amount that was only estimated, and not confirmed by a full simulation."""


class Wording:
    """The sentences on one section of the findings."""

    def __init__(
        self, findings: Findings, section: Section, money: Money, screened: Collection[str] = ()
    ) -> None:
        """``money`` only formats amounts, so it can come from any of the runs. ``screened`` names
        the targets of which some outage is only an estimate."""
        self.screened: Final = screened
        self.findings: Final = findings
        self.section: Final = section
        self.money: Final = money
        self._metric: Final = METRICS[findings.ranked_by]
        self.figure_name: Final = self._metric.label
        self._extreme: Final = "lowest" if self._metric.lower_is_worse else "highest"
        self.no_outage: Final = "no tested outage" if findings.is_complete else "so far, no outage"

    def amount(self, minor: int | None) -> str:
        return "unknown" if minor is None else self.money.spoken(minor, self.section.asset)

    def maximum(self, outage: Outage, *, is_failure: bool = False) -> Outage:
        """A target's worst outage, or its largest failure, as a table marks it. A maximum over any
        estimate is an estimate, unless a finding states it as the amount of that one outage."""
        hold_up, failure = self.section.hold_up, self.section.failure
        named: list[Outage | None]
        if is_failure:
            named = [failure.outage] if failure else []
        elif self.findings.ranked_by == HELD_UP:
            named = [hold_up.outage, hold_up.institution] if hold_up else []
        else:
            named = [self.section.worst]
        is_estimate = outage.target in self.screened and outage not in named
        return replace(outage, is_confirmed=False) if is_estimate else outage

    def figure(self, outage: Outage) -> str:
        """Format the ranking figure of one outage."""
        if outage.value is None or self._metric.unit == "money":
            text = self.amount(outage.value)
        else:
            text = FORMATS[self._metric.unit](outage.value)
        return f"at least {text}" if outage.at_least else text

    def title(self) -> str:
        """The main finding, and the largest failure if there is one."""
        worst = self.section.worst
        if self.findings.ranked_by == HELD_UP:
            nothing = f"{self.no_outage} holds up any {self.section.asset}{self.shortest_wait()}"
            return sentences(self._harms()) or sentences([nothing])
        if all(outage.value is None for outage in self.section.targets):
            return sentences([f"{self.figure_name} is unknown", *self._harms()])
        if worst is None:  # add the harms, or it would read as if no outage mattered
            return sentences([f"{self.no_outage} causes any {self.figure_name}", *self._harms()])
        value = self.figure(worst)
        if not (self.findings.is_complete or worst.at_least):  # a worse outage may be missing
            value = f"at {'most' if self._metric.lower_is_worse else 'least'} {value}"
        if not self.findings.scope.moves_outage:
            return f"The {self._extreme} {self.figure_name} is {value}."
        figure = f"{self.figure_name} is {self._extreme} in {self._outage_phrase(worst)}"
        return sentences([f"{figure}: {value}"])

    def shortest_wait(self) -> str:
        """The ending for "no outage holds up any money" if short waits were ignored, such as
        " for as long as a minute"; otherwise ""."""
        if self.section.has_brief_hold_ups:
            return " for as long as a minute"
        after_us = self.findings.scope.held_up_after_us
        return f" for more than {long_duration(after_us)}" if after_us else ""

    def largest_failure(self, outage: Outage) -> str:
        """Format the largest failure; with "at least" if an untried start might be worse."""
        amount = self.amount(outage.value_failed)
        is_exhaustive = self.findings.is_complete and not self.findings.scope.beyond_budget
        return amount if is_exhaustive else f"at least {amount}"

    def largest_hold_up(self, held: HoldUp) -> str:
        """Format the largest hold-up; with "at least" if the test was interrupted."""
        amount = self.amount(held.value_held_up)
        return amount if self.findings.is_complete else f"at least {amount}"

    def _outage_phrase(self, outage: Outage) -> str:
        length_us = self.findings.scope.length_us
        length = f" that lasts {long_duration(length_us)}" if length_us else ""
        return f"an outage of {outage.target}{length}"

    def _harms(self) -> Iterator[str]:
        """Yield a clause on the largest hold-up, and one on the largest failure."""
        largest = self.section.hold_up.outage if self.section.hold_up else None
        if largest and (held := largest.hold_up):
            words = f"{self._outage_phrase(largest)} holds up {self._amount_with_share(held)}"
            if not held.never_settled:  # an average would ignore the value that waits for ever
                words += f", for {long_duration(held.mean_wait_us)} on average"
            yield words
        if failure := self.section.failure:
            subject = f"an outage of {failure.outage.target}"
            if largest and failure.outage.target == largest.target:
                subject = "it" if failure.outage == largest else "at another time, it"
            yield f"{subject} makes {self.largest_failure(failure.outage)} fail to settle"

    def _amount_with_share(self, held: HoldUp) -> str:
        """The held-up amount, with its share of the day's value if that is from 1 to 100 %.

        The share is left out if the amount includes value from an earlier day.
        """
        amount = self.largest_hold_up(held)
        if (
            held.carried_over
            or not held.value_held_up <= held.day_value <= 100 * held.value_held_up
        ):
            return amount
        day = "a" if self.findings.scope.days > 1 else "the"
        unit = f" in {held.asset}" if len(self.findings.without_outage) > 1 else ""
        share = percent(held.value_held_up, held.day_value)
        return f"{amount}, {share} of {day} day's value{unit}"

    def worst_cases(self, remedy: Remedy) -> tuple[str, str]:
        """Phrases for the largest hold-up and the largest failure under one remedy."""
        hold_up = failure = "none" if remedy.setting.without_outage else "unknown"
        if (outage := remedy.hold_up) and (held := outage.hold_up):
            wait = f"average wait: {mean_wait(outage)}" if held.mean_wait_us else "never settles"
            case = f"{outage.target}, {outage.when}; {wait}"
            hold_up = f"{mark_if_estimate(self.amount(held.value_held_up), outage)} ({case})"
            if not self.findings.is_complete:
                hold_up = f"at least {hold_up}"
        if outage := remedy.failure:
            amount = mark_if_estimate(self.amount(outage.value_failed), outage)
            if remedy.is_beyond_budget or not self.findings.is_complete:
                amount = f"at least {amount}"
            failure = f"{amount} ({outage.target}, {outage.when})"
        return hold_up, failure

    def targets(self) -> tuple[list[str], list[list[str]]]:
        """The headings and lines of a table with each target's worst outage and largest failure."""
        outages = self.section.targets
        held = [outage.hold_up.value_held_up for outage in outages if outage.hold_up]
        is_scaled = bool(held) and self._metric.unit == "money"
        ranked = [outage.value or 0 for outage in outages if is_scaled]
        scale = self.money.scale([*held, *ranked], self.section.asset)

        def number(minor: int | None, outage: Outage) -> str:
            return mark_if_estimate(scale.number(minor) if minor else "0", outage)

        has_own_figure = self.findings.ranked_by != HELD_UP
        headings = [f"Amounts in {scale.label}" if held else "Target", "worst start"]
        if has_own_figure:
            headings.append(self.figure_name)
        if held:
            headings += [METRICS[HELD_UP].label, "average wait", "failed"]
        failures = {outage.target: outage for outage in self.section.failures}
        if held and failures:
            headings.append("largest failure")
        lines = []
        for outage in map(self.maximum, outages):
            line = [outage.target, outage.when if outage.value or outage.value_failed else "-"]
            if has_own_figure and is_scaled and outage.value is not None and not outage.at_least:
                line.append(number(outage.value, outage))
            elif has_own_figure:
                line.append(self.figure(outage))
            if hold_up := outage.hold_up:
                wait = mean_wait(outage)
                line += [
                    number(hold_up.value_held_up, outage),
                    wait,
                    number(outage.value_failed, outage),
                ]
                if largest := failures.get(outage.target):
                    largest = self.maximum(largest, is_failure=True)
                    line.append(f"{number(largest.value_failed, largest)} ({largest.when})")
                elif failures:
                    line.append("-")
            lines.append(line)
        return headings, lines

    def samples(self) -> str:
        """Say whether the tested days and seeds agree on the target that does most harm."""
        return " ".join(filter(None, (self._sample_agreement_note(), self._equal_seeds_note())))

    def _equal_seeds_note(self) -> str:
        if not self.findings.scope.has_equal_seeds:
            return ""
        return (
            "All seeds replay the same business, so they count as one sample. To see whether the "
            "findings hold on other days, test the logs of those days."
        )

    def _sample_agreement_note(self) -> str:
        samples: dict[str | None, list[str]] = {}
        for sample, target in self.section.critical.items():
            samples.setdefault(target, []).append(sample)
        if not any(samples) or not self.findings.is_complete:
            return ""
        parts = [
            f"{target or 'none'} ({'; '.join(first_few(names))})"
            for target, names in samples.items()
        ]
        if len(parts) == 1:
            return f"The most critical target is the same in all samples: {parts[0]}."
        return (
            "The most critical target differs between the samples: "
            f"{join_with_and(first_few(parts))}."
        )


def section_wordings(analysis: Analysis) -> list[Wording]:
    """The wording of each section."""
    # A run knows the unit of a series only if it settled some of it, so merge those of all runs.
    units = dict(ChainMap(*(row.money.units for row in analysis.ranking.rows)))
    money = replace(analysis.rows[0].money, units=units)
    findings = analysis.findings
    screened = {analysis.target(row) for row in analysis.rows if row.is_screened}
    return [Wording(findings, section, money, screened) for section in findings.sections]


def mark_if_estimate(amount: str, outage: Outage) -> str:
    """Prefix an amount with ``ESTIMATE``, unless a full run has confirmed it."""
    is_plain = outage.is_confirmed or amount.startswith("<")  # "<1" is inexact already
    return amount if is_plain else ESTIMATE + amount


def mean_wait(outage: Outage) -> str:
    """A table's cell on how long an outage's held-up value waited before it settled."""
    held = outage.hold_up
    if held is None or not held.value_held_up:
        return "-"
    if not held.mean_wait_us:
        return "never settles"
    wait = long_duration(held.mean_wait_us)
    return f"{wait}, or never" if held.never_settled else wait

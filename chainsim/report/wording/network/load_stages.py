"""Describes a load whose rate rises and falls in stages: its backlogs, and its verdict.

A load *offers* arrivals, and the network has *served* one once it has a result. The *backlog* is
the arrivals that are due but not served, and a *spell* is a time in which it grew.
"""

from collections.abc import Callable

from chainsim.report.wording.network.steady_load import (
    GAP,
    TOO_SHORT,
    failure_counts,
    falls_behind_text,
    rate,
)
from chainsim.results.values.load_stages import BacklogSpell
from chainsim.results.values.steady_load import ServedLoad


def rate_or_zero(per_hour: int) -> str:
    """Formats the rate of a stage, which may be exactly zero."""
    return rate(per_hour) if per_hour else "0/s"


def staged_load_text(load: ServedLoad, moment: Callable[[int], str]) -> str:
    """Says when a load's backlog grew and cleared, and whether the network keeps up with its last
    stage. ``moment`` formats a time."""
    lines = [
        _backlog_text(load, moment),
        _temporary_bottleneck_text(load),
        GAP.join(failure_counts(load)),
    ]
    last_rate = rate_or_zero(load.stages[-1].to_per_hour)
    if load.keeps_up:
        lines.append("keeps up with the last stage")
    elif load.keeps_up is False:
        lines.append(f"in the last stage, it {falls_behind_text(load)}")
    elif load.needs_us:
        lines.append(f"{TOO_SHORT} whether it keeps up with {last_rate}; add a level stage")
    if load.probed_us:
        longer = f"a longer load that stayed at {last_rate}"
        lines.append(f"{longer} gave no verdict" if load.needs_us else f"tested with {longer}")
    return "\n".join(filter(None, lines))


def passing_backlog(load: ServedLoad) -> str:
    """Says briefly how the largest backlog of a load began, and whether it cleared."""
    spell = load.largest_spell
    assert spell is not None
    ending = "did not clear" if spell.cleared_us is None else "cleared later"
    return f"a backlog {_onset(load)}, and {ending}"


def _onset(load: ServedLoad) -> str:
    """Says at which offered rate the largest backlog of a load began to grow."""
    spell = load.largest_spell
    assert spell is not None
    offered = rate(spell.offered_per_hour, "trades" if load.transactions_each > 1 else "")
    return f"began to grow{' during a fault,' if spell.in_fault else ''} at an offered {offered}"


def _backlog_text(load: ServedLoad, moment: Callable[[int], str]) -> str:
    """Describes the largest spell, and then the others."""
    largest = load.largest_spell
    if largest is None:
        return "no backlog grew" if load.keeps_up is not False else ""
    clearing = _clearing(load, largest, moment)
    text = f"backlog {_onset(load)} ({moment(largest.from_us)}), and {clearing}"
    others = [spell for spell in load.spells if spell is not largest]
    if not others:
        return text
    last = others[-1]
    which = "another" if len(others) == 1 else f"the last of {len(others):,} others"
    began = f"began{' during a fault' if last.in_fault else ''} at {moment(last.from_us)}"
    return f"{text}; {which} {began}, and {_clearing(load, last, moment)}"


def _temporary_bottleneck_text(load: ServedLoad) -> str:
    """Names the bottleneck that caused a temporary backlog, and any setting that would relieve it.
    Empty if no bottleneck is known, or if the network can't keep up with the last stage."""
    bottleneck = load.bottleneck
    if bottleneck is None or load.keeps_up is False:
        return ""
    if bottleneck.relief:
        return f"limit: {bottleneck.relief.setting}{GAP}{bottleneck.description}"
    return bottleneck.description


def _clearing(load: ServedLoad, spell: BacklogSpell, moment: Callable[[int], str]) -> str:
    if spell.cleared_us is None:
        return "had not cleared when the run ended"
    cleared = moment(spell.cleared_us)
    if spell.cleared_us > load.stages[-1].until_us:
        return f"cleared only after the load had ended, at {cleared}"
    return f"cleared at {cleared}"

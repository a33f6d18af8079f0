"""Formats the result of the search of contracts' calls for the terminal.

The verdict comes first, then each *find* (steps that end in a failure). The table of methods and a
stranger's gain follow. They judge nothing, but let an author notice a missing permission.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from rich.console import Group, RenderableType
from rich.padding import Padding
from rich.table import Table
from rich.text import Text

from chainsim.explore.sweep.call_report import (
    CallFind,
    CallSearchReport,
    DrawnStep,
    MethodSummary,
    OwnStep,
    StrangerGain,
)
from chainsim.report.terminal.layout import borderless_table
from chainsim.support.text.foreign import sanitise_text
from chainsim.support.text.quantities import plural, seconds
from scenarios.support import shell

PARTIES_SHOWN: Final = 3
SENDERS_SHOWN: Final = 12
OWN_STEPS_SHOWN: Final = 10
_INDENT: Final = (0, 0, 0, 2)


def render(title: str, search: CallSearchReport, program: str, flag: str = "") -> RenderableType:
    """Renders one search. A suggested command begins with ``program``, and ends with ``flag``."""
    is_complete = search.has_tested and not (search.finds or search.cut_short_by)
    colour = "red" if search.confirmed else "green" if is_complete else "yellow"
    parts: list[RenderableType] = [Text(headline(title, search), f"bold {colour}")]
    for find in search.finds:
        parts += _find_lines(find)
        command = f"  {program} run {shell.quote(find.file)}{flag}"
        parts.append(Text(command, no_wrap=True, overflow="ignore"))
    if search.calls:
        parts += Text(), Padding(_method_table(search), _INDENT, expand=False)
        if search.methods:
            parts.append(_indented(_senders_note(search.senders), "dim"))
    parts += (_indented(remark, "yellow") for remark in remarks(search))
    return Group(*parts)


def headline(title: str, search: CallSearchReport) -> str:
    """The result in one line."""
    calls = plural(search.calls, "call")
    if search.confirmed:
        result = f"{plural(len(search.confirmed), 'failure')} found in {calls}"
    elif search.finds:
        result = f"{plural(len(search.finds), 'unconfirmed find')} in {calls}"
    elif search.has_tested:
        result = f"nothing found in {calls}"
    else:
        result = f"not tested, as no call was accepted in {calls}"
    ending = {"time": "; the time was up", "interrupt": "; interrupted", None: ""}
    return f"{title}, contracts: {result} ({search.cpu_s:.1f} CPU s){ending[search.cut_short_by]}"


def remarks(search: CallSearchReport) -> Iterator[str]:
    """Yields what an author should look at, although it is no failure."""
    # A find may be the reason why a method's calls never succeed.
    unseen = [method.name for method in search.methods if not method.accepted]
    if unseen and search.has_tested and not search.finds:
        yield f"never accepted, so hardly tested: {', '.join(unseen)}"
    if search.gain:
        yield _gain_text(search.gain)


def _gain_text(gain: StrangerGain) -> str:
    return (
        f"{gain.party}, whom no setting names, gained {' and '.join(gain.amounts)} by its own "
        f"calls alone: {', then '.join(gain.calls)}"
    )


def find_text(find: CallFind) -> str:
    """A find in one line, without its steps."""
    failures = "; also ".join((find.detail, *find.other_failures))
    if find.is_confirmed:
        return f"{failures} ({find.file})"
    return f"not confirmed: {find.name}; {failures} ({find.file})"


def _find_lines(find: CallFind) -> Iterator[RenderableType]:
    what = {
        "exception": find.name,
        "invariant": f"the invariant {find.name} is broken",
        "lost-hold": f"{find.name.partition('.')[0]} loses a hold",
    }[find.kind]
    yield Text()
    if find.is_confirmed:
        yield Text(f"✗ {what}", "red")
    else:
        yield Text(f"? not confirmed: without consensus, {what}", "yellow")
    if not find.steps:
        yield _indented("The scenario fails without further steps.")
    else:
        if find.own_steps:
            yield _indented(f"After {len(find.own_steps):,} of the scenario's own steps:")
            yield _step_table(_own_step_rows(find.own_steps))
            yield _indented("The search adds:")
        yield _step_table(map(_drawn_step_row, find.steps))
    lead = "A full run confirms it: " if find.is_confirmed else "But "
    yield _indented(lead + find.detail)
    for failure in find.other_failures:
        yield _indented(f"Also {failure}")


def _own_step_rows(steps: Sequence[OwnStep]) -> Iterator[tuple[str, str]]:
    """Of a long list, the last steps are shown, since the first usually only hand out assets."""
    shown = steps[-OWN_STEPS_SHOWN:]
    if hidden := len(steps) - len(shown):
        yield "", f"({plural(hidden, 'earlier step')})"
    for step in shown:
        yield seconds(step.at_us), step.text


def _drawn_step_row(step: DrawnStep) -> tuple[str, str]:
    return seconds(step.at_us), " ".join(f"{key} {value}" for key, value in step.verb.items())


def _step_table(rows: Iterable[tuple[str, str]]) -> RenderableType:
    table = borderless_table(">at", "step", header=False)
    table.columns[0].no_wrap = True
    table.columns[1].overflow = "fold"
    for time, words in rows:
        table.add_row(time, Text(sanitise_text(words.removeprefix("call "))))
    return Padding(table, (0, 0, 0, 4), expand=False)


def _method_table(search: CallSearchReport) -> Table:
    table = borderless_table(
        "method", ">accepted", ">refused", "commonest refusal", "accepted from"
    )
    for column in table.columns:
        column.overflow = "fold"
        column.no_wrap = column.justify == "right"
    for method in search.methods:
        table.add_row(
            method.name,
            f"{method.accepted:,}",
            f"{method.refused:,}",
            Text(_refusals_text(method)),
            _senders_text(method, search.senders),
        )
    return table


def _refusals_text(method: MethodSummary) -> str:
    """Most drawn calls fail at a ``require``, which would hide that the ledger refuses others."""
    commonest = sanitise_text(method.commonest_refusal)
    if method.commonest_ledger_refusal in ("", method.commonest_refusal):
        return commonest
    return f"{commonest}\nledger: {method.commonest_ledger_refusal}"


def _senders_note(senders: Sequence[str]) -> str:
    """Says who "all parties" are. They need not be those that the scenario lists."""
    names = _first_names(senders, SENDERS_SHOWN)
    return f"parties that called, including any that the scenario only implies: {names}"


def _senders_text(method: MethodSummary, senders: Sequence[str]) -> str:
    """Names the parties whose calls were accepted, or else those few that are missing."""
    accepted = method.accepted_from
    others = [party for party in senders if party not in accepted]
    if not accepted:
        return "none"
    if not others and len(accepted) > 1:
        return f"all {len(accepted):,} parties"
    if len(accepted) <= PARTIES_SHOWN:
        return ", ".join(accepted)
    if len(others) <= PARTIES_SHOWN:
        return f"all but {', '.join(others)}"
    return _first_names(accepted, PARTIES_SHOWN)


def _first_names(parties: Sequence[str], limit: int) -> str:
    names = ", ".join(parties[:limit])
    return f"{names} and {len(parties) - limit:,} more" if len(parties) > limit else names


def _indented(text: str, style: str = "") -> RenderableType:
    return Padding(Text(sanitise_text(text), style), _INDENT, expand=False)

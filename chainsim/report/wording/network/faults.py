"""Describes each fault of a run and its period, for the summary's timeline and the charts.

Each fault gets a phrase, called its *deed*, such as "Manila and Cebu were down". The input is a
``FaultLine`` (``line`` below): the record of one period in which one fault was active.

A Byzantine validator may do less than the scenario told it to do, so its phrase is based on what
happened. ``line.deeds`` counts each validator's actual acts, such as the messages it withheld.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Final

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.report.wording.business import noun_of
from chainsim.report.wording.names import FaultNames, Names
from chainsim.report.wording.network.effects import degree, hit_messages, messages_clause
from chainsim.results.values.nodes import Censored
from chainsim.results.values.summary import FaultLine, RunSummary
from chainsim.support.text.quantities import plural
from consensus.messages import Vote
from nodes.byzantine import behaviour_traits, is_user_attack
from nodes.byzantine.behaviours.veto import Veto
from nodes.byzantine.behaviours.withhold import Withhold
from nodes.touched import Deeds
from scenarios.derived_facts import conduct
from scenarios.faults.base import Fault
from scenarios.faults.byzantine import ALTER
from scenarios.faults.effects import OnMessages, Slowdown, WrongClock
from scenarios.faults.network import Partition
from scenarios.faults.outsider import FORMER_KEYS, Outsider
from scenarios.faults.process import Crash, Restart
from scenarios.loading.warning.resent_messages import retransmission_note
from scenarios.schema import Scenario
from scenarios.values.client_ids import party_of

_PROPOSALS: Final = {
    "add-validator": "{who} {was} proposed as a validator",
    "remove-validator": "the removal of {who} was proposed",
    "rotate-key": "a new key for {who} was proposed",
}
"""Phrase templates for the faults that only ask for a change, which takes effect later or never."""
EVENTS: Final = (
    *_PROPOSALS,
    "restart",
    "change-view",
    "fire-timer",
    "send-message",
    "diverge",
    "bit-rot",
    "revoke-licence",
)
"""The kinds of fault that act only at their start, and so are shown as an instant."""


def format_moment(summary: RunSummary, at_us: int, since_us: int | None = None) -> str:
    """Formats a time for a sentence. The day is added only if the run spans several 24-hour days,
    and ``since_us``, the time that the text last mentioned, is not on the same day."""
    clock = summary.clock
    local = clock.moment(at_us)
    is_one_day = clock.date(0) == clock.date(max(at_us, summary.virtual_time_us))
    is_same_day = since_us is not None and clock.date(since_us) == clock.date(at_us)
    if local is None or is_one_day or is_same_day:
        return clock.time(at_us)
    return f"{clock.time(at_us)} on {local:%A} {local.day} {local:%B}"


def by_deed(
    summary: RunSummary,
    names: Names,
    scenario: Scenario | None,
    targets: Callable[[FaultLine], tuple[str, ...]] = lambda _: (),
) -> dict[tuple[tuple[str, ...], str], list[FaultLine]]:
    """Groups the periods of the faults that had an effect, so that each group can share a row of
    the timeline. The key is ``(targets(period), phrase)``; ``targets`` selects the nodes to
    show."""
    grouped: dict[tuple[tuple[str, ...], str], list[FaultLine]] = {}
    for line in drawn_faults(summary):
        deed = deed_of(line, names, scenario) + line.at_standbys
        grouped.setdefault((targets(line), deed), []).append(line)
    return grouped


def drawn_faults(summary: RunSummary) -> list[FaultLine]:
    """Returns the periods of the faults that had an effect, earliest first. The timeline and all
    charts draw these, each over its ``drawn_span``, so that they agree."""
    planned = _merge_simultaneous(
        fault for fault in summary.faults if fault.began and not fault.no_effect
    )
    done = [line for fault in planned for line in actual_fault_lines(fault)]
    return sorted(done, key=lambda line: line.from_us)


def drawn_span(fault: FaultLine, end_us: int) -> tuple[int, int]:
    """The start and the end of a fault on a time axis that ends at ``end_us``."""
    if fault.kind in EVENTS:
        return fault.from_us, fault.from_us
    return fault.from_us, end_us if fault.until_us is None else fault.until_us


def sole_absence(summary: RunSummary, names: Names) -> dict[str, str]:
    """Returns ``{party name: clause on the fault}`` if the run's only effective fault crashed or
    isolated a single party; otherwise an empty dict."""
    match summary.effective_faults:
        case [line] if line.kind in ("crash", "isolate") and not line.places:
            party, *others = {party_of(node) for node in line.nodes}
            if not others:
                return {names.party(party): f"{names.fault(line)} {_period(summary, line)}"}
    return {}


def _merge_simultaneous(lines: Iterable[FaultLine]) -> Iterator[FaultLine]:
    """Merges the faults of one kind that begin and end together."""
    groups: dict[object, list[FaultLine]] = {}
    for line in lines:
        key = (line.kind, line.behaviour, line.from_us, line.until_us, line.groups)
        hits_standby_sites = line.standbys is not UNSET
        # Faults on messages differ in their settings too, so their index keeps them apart.
        index = line.index if line.kind in ("mangle", "link", "outsider") else None
        groups.setdefault((key, index, hits_standby_sites), []).append(line)
    return map(_merge_fault_lines, groups.values())


def _merge_fault_lines(lines: Sequence[FaultLine]) -> FaultLine:
    nodes = tuple(node for line in lines for node in line.nodes)
    targets = tuple(target for line in lines for target in line.targets)
    is_one_fault = len({line.index for line in lines}) == 1
    # The settings of one fault don't describe the others, so a merged line refers to none.
    index = lines[0].index if is_one_fault else -1
    deeds = tuple(entry for line in lines for entry in line.deeds or ())
    standbys = tuple(node for line in lines for node in line.standbys or ())
    merged = replace(lines[0], nodes=nodes, targets=targets, index=index)
    return replace(merged, deeds=deeds or UNSET, standbys=standbys or UNSET)


def actual_fault_lines(line: FaultLine) -> Iterator[FaultLine]:
    """Yields a fault as it really happened. Only Byzantine faults are changed.

    The validators are grouped by what they did, and each group gets a ``FaultLine`` that lasts from
    its first act to its last. Validators that did nothing are left out.
    """
    if not line.deeds:
        yield line
        return
    by_behaviour: dict[str, list[Deeds]] = {}
    for deeds in line.deeds:
        if deeds.counts:
            by_behaviour.setdefault(_shown_behaviour(line.behaviour, deeds), []).append(deeds)
    for behaviour, group in by_behaviour.items():
        done = replace(line, behaviour=behaviour, deeds=tuple(group)).as_carried_out()
        # A validator that only withholds is silent from the fault's start, even before it has a
        # message to withhold.
        if all(map(_has_only_withheld, group)):
            done = replace(done, from_us=line.from_us)
        else:
            done = replace(done, until_us=max(deeds.last_us or 0 for deeds in group))
        yield done


def _shown_behaviour(behaviour: str, deeds: Deeds) -> str:
    """Returns the behaviour whose phrase best says what a validator did. Usually that is the
    ``behaviour`` that the scenario gave it."""
    # `attacked` says that it made the attack for which its behaviour is named. Otherwise it may
    # still have ignored requests, or altered or withheld messages.
    if not deeds.attacked and "ignored" in deeds.counts:
        return Veto.NAME
    if not deeds.attacked or behaviour_traits(behaviour).ALTERS_OR_DROPS:
        return Withhold.NAME if _has_only_withheld(deeds) else ALTER
    return behaviour


def _has_only_withheld(deeds: Deeds) -> bool:
    return deeds.counts.keys() == {"withheld"}


def _period(summary: RunSummary, line: FaultLine) -> str:
    start = format_moment(summary, line.from_us)
    at = summary.clock.at
    is_instant = line.until_us is not None and at(line.until_us) == at(line.from_us)
    if is_instant or line.kind in EVENTS:
        return f"at {start}"
    if line.until_us is None:
        return f"from {start} onwards" if line.from_us else "from the start"
    # A day that both ends share is named once, after the second.
    return (
        f"from {format_moment(summary, line.from_us, line.until_us)} to "
        f"{format_moment(summary, line.until_us)}"
    )


def deed_of(line: FaultLine, names: FaultNames, scenario: Scenario | None) -> str:
    """Returns the phrase for a fault. With the ``scenario``, it includes the fault's settings."""
    # Runs stored by releases up to 0.9.0 have no ``deeds``, only a total of altered messages. That
    # total doesn't show which validator acted or whether votes conflicted, and the phrase says so.
    traits = behaviour_traits(line.behaviour)
    is_group = len(line.nodes) > 1 and bool(line.behaviour) and not traits.SHARES_KEYS
    only_votes = set(traits.ATTACKS_WITH) == {Vote}
    if not line.deeds and (is_group or only_votes):
        template = f"{{who}} {{was}} set to cheat ({line.behaviour}); who did what was not recorded"
        return names.fault(line, template, with_leader=True)
    # Some behaviours censor requests only to prepare a fork or a false result. Those are described
    # by their real aim further below, not as censorship.
    if line.censored and traits.CENSORS and not (traits.CONFLICTS or traits.ONLY_DECEIVES_CLIENTS):
        return _censorship(line, line.censored, names)
    template = _PROPOSALS.get(line.kind, "")
    if is_user_attack(line.behaviour):  # an attack that the user wrote
        return f"{names.fault(line, '{who}', with_leader=True)} ran the attack {line.behaviour}"
    if traits.DEED:
        template = "{who} " + traits.DEED
    if scenario is None or not 0 <= line.index < len(scenario.faults):
        return names.fault(line, template, with_leader=True)
    fault = scenario.faults[line.index]
    match fault.effects():
        case [OnMessages(), *_]:
            is_all = names.has_all_validators(line.nodes)
            messages = hit_messages(fault, line.nodes, names.of, is_all=is_all)
            clause = messages_clause(fault, messages, "were")
            return clause + (" and sent again" if retransmission_note(scenario, fault) else "")
        case [Slowdown() | WrongClock() as effect]:
            return f"{names.fault(line, with_leader=True)} ({degree(effect)})"
    return names.fault(line, template, with_leader=True) + _setting(fault, line, names, scenario)


def _censorship(line: FaultLine, censored: Sequence[Censored], names: FaultNames) -> str:
    noun = noun_of(entry.type for entry in censored)
    count = plural(sum(entry.count for entry in censored), noun)
    victims = names.of(entry.party for entry in censored)
    # The sender of a membership change is not its subject.
    is_membership = all(entry.type == "VALIDATOR_UPDATE" for entry in censored)
    word = "sent by" if is_membership else "of"
    return f"{names.fault(line, '{who}', with_leader=True)} censored {count} {word} {victims}"


def _setting(fault: Fault, line: FaultLine, names: FaultNames, scenario: Scenario) -> str:
    """Returns the ending of a fault's phrase that gives its notable setting, or ""."""
    match fault:
        case Partition(asymmetric=True):
            return ", in one direction only"
        case Outsider(impersonates="primary"):
            return " in the leader's name"
        case Outsider() if fault.impersonates == FORMER_KEYS:
            return " with validators' former keys"
        case Outsider(impersonates=str(member)):
            return f" in the name of {names.of([member])}"
        case Crash(mode="amnesia"):
            return " and lost all stored data"
        case Restart() if not conduct(scenario).remembers_votes:
            if names.are_validators(line.nodes):
                return " and, with these settings, forgot all votes"
    return ""

"""Says how the validators coped: proofs, repairs, changes of membership, and users' waits."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from chainsim.report.story.business import counted, noun_of
from chainsim.report.story.faults import moment
from chainsim.report.wording.names import Names
from chainsim.results.judging.outcome import Outcome, gravely_censored
from chainsim.results.judging.tolerance import shielding, voters_of, worst_coalition
from chainsim.results.values.highlights import Highlights
from chainsim.results.values.summary import FaultLine, RunSummary
from chainsim.support.text.prose import first_few, listed
from chainsim.support.text.quantities import long_duration, plural
from chainsim.support.text.rejections import rejected
from nodes.byzantine import traits_of

MAX_ATTACKS: Final = 4

_REPAIRS: Final = {
    "disk-repaired": "on restarting, {who} found and discarded damaged data",
    "state-piece-refused": "while catching up, {who} rejected wrong pieces of the ledger",
    "state-transferred": "to catch up, {who} fetched the ledger's state from the others",
}


def defences(summary: RunSummary, outcome: Outcome, names: Names) -> Iterator[str]:
    """Yield clauses on what came of the attacks, and on what was proved."""
    highlights = summary.highlights or Highlights()
    faults = [fault for fault in summary.effective_faults if fault.began]
    proven = [*highlights.culprits, *(line.node for line in summary.misbehaviour)]
    if summary.fork:  # its account has named them
        proven += summary.fork.culprits
    elif proven:
        yield f"there is signed proof that {names.of(proven)} cheated"
    caught = [node for watcher in summary.watchers for node in watcher.liars]
    if caught:
        yield f"an observer rejected the invalid answers of {names.of(caught)}"
    cheats = [node for fault in faults if fault.behaviour for node in fault.nodes]
    if unproven := [node for node in cheats if node not in (*proven, *caught)]:
        yield f"the run recorded no proof against {names.of(unproven)}"
    # Unless a rule broke, attacks that follow one another may each have been tolerated.
    is_broken = bool(outcome.violated)
    counted = [fault for fault in faults if (fault.hostile if is_broken else fault.behaviour)]
    counted += shielding(summary)
    faulty, validators = worst_coalition(voters_of(summary), counted, lasting=is_broken)
    if highlights.tolerated is not None and len(faulty) > validators.tolerated:
        yield (
            f"{plural(len(faulty), 'validator')} could not be relied on, and this network "
            f"tolerates {validators.tolerated or 'none'}"
        )
    if summary.rejected:
        yield f"{rejected(summary.rejected)}, counted at each receiver"
    yield from _attacks(summary, highlights, names)


def _attacks(summary: RunSummary, highlights: Highlights, names: Names) -> Iterator[str]:
    is_once = any(c.name == "exactly-once" and c.judged and c.ok for c in summary.checks)
    for attack in highlights.attacks[:MAX_ATTACKS]:
        who = names.of([attack.client])
        if not attack.accepted:
            yield f"no request of the attack by {who} took effect"
            continue
        refused = f", and refused {attack.refused:,}" if attack.refused else ""
        once = " and no duplicate" if is_once else ""
        executed = plural(attack.accepted, "original request" if is_once else "request")
        yield f"the ledger executed {executed} of {who}{once}{refused}"
    if summary.money.totals and any(attack.accepted for attack in highlights.attacks):
        yield "the amounts cover the planned business, and not what an attacker moved"


def aftermath(summary: RunSummary, outcome: Outcome, names: Names) -> Iterator[str]:
    """Yield clauses on newcomers that could not vote, on repairs, and on observers' proofs."""
    highlights = summary.highlights or Highlights()
    if behind := [id_ for it in highlights.reconfigurations for id_ in it.not_caught_up or ()]:
        who = names.of(behind)
        yield f"after joining, {who} never caught up with the ledger, and so did not vote"
    if not summary.fork:  # or else each branch has its own answer
        yield from _fate_of_censored(summary, names)
    if "safety" in outcome.violated:  # little else of the record could be relied on
        return
    yield from _waiting_alone(summary, names)
    joined = {node for change in highlights.reconfigurations for node in change.joined}
    for event, template in _REPAIRS.items():
        nodes = list(highlights.repairs.get(event, ()))
        if event == "state-transferred":  # Every newcomer does so; it is no recovery from a fault.
            nodes = [node for node in nodes if node not in joined]
        if nodes:
            yield template.format(who=names.of(nodes))
    if summary.watchers:
        receipts = plural(sum(watcher.receipts for watcher in summary.watchers), "receipt")
        balances = plural(sum(watcher.balances for watcher in summary.watchers), "balance")
        who = names.of(watcher.id for watcher in summary.watchers)
        yield f"from proofs alone, {who} verified {receipts} and {balances}"
        yield from _age_of_proofs(summary, names)


def _waiting_alone(summary: RunSummary, names: Names) -> Iterator[str]:
    if not (alone := voters_of(summary).alone):
        return
    who, when = names.of(alone), moment(summary, max(alone.values()))
    if len(alone) == 1:
        yield f"at {when}, {who} gave up on the leader, but the others did not"
        yield "it waits alone for a new leader, and has not voted since"
    else:
        yield f"by {when}, {who} had given up on the leader, but the others had not"
        yield "they wait alone for a new leader, and have not voted since"


def _fate_of_censored(summary: RunSummary, names: Names) -> Iterator[str]:
    """Say whether the censored requests got in. Several leaders may have censored the same
    request, so the clauses count none."""
    entries = [entry for fault in summary.effective_faults for entry in fault.censored or ()]
    if not entries or any(entry.accepted is None for entry in entries):
        return
    noun = noun_of(entry.type for entry in entries)
    is_one = sum(entry.count for entry in entries) == 1
    length = long_duration(max(entry.waited_us for entry in entries))
    if faked := [entry for entry in entries if entry.faked or entry.deceived]:
        what = counted(1, noun) if is_one else f"{noun}s"
        who = names.of(entry.party for entry in faked)
        if all((entry.faked or 0) >= (entry.deceived or 0) for entry in faked):
            yield f"{who} accepted a false confirmation of {what} that no block contains"
            return
        yield f"{who} accepted a false confirmation of {what} that had not been executed"
    elif any(_tried_to_fake(fault) for fault in summary.effective_faults):
        yield "no client accepted a false confirmation of a planned payment"
    if is_one and entries[0].unexecuted:
        yield f"the {noun} was still not in the ledger when the run ended, after {length}"
    elif is_one and entries[0].unexecuted == 0 and not entries[0].accepted:
        yield f"the censored {noun} reached the ledger after {length}, and was refused"
    elif all(entry.accepted == entry.count for entry in entries):
        yield f"the ledger accepted every censored {noun} in the end"
        if any(map(gravely_censored, summary.faults)):
            yield f"that took {length}" if is_one else f"that took up to {length}"
    else:
        share = "only some" if any(entry.accepted for entry in entries) else "none"
        yield f"by the end of the run, the ledger had accepted {share} of the censored {noun}s"


def _tried_to_fake(fault: FaultLine) -> bool:
    return bool(fault.censored) and traits_of(fault.behaviour).ONLY_DECEIVES_CLIENTS


def _age_of_proofs(summary: RunSummary, names: Names) -> Iterator[str]:
    for watcher in summary.watchers:
        if watcher.block_time_us is None:
            continue
        # A proposer's clock may run ahead of the simulation's.
        age = long_duration(max(0, summary.virtual_time_us - watcher.block_time_us))
        yield (
            f"the newest proof of {names.of([watcher.id])} is for block {watcher.height:,} of "
            f"{summary.height:,}, which was {age} old at the end"
        )
        if watcher.outdated:
            accounts = listed(first_few(watcher.outdated))
            yield f"its proven balances of {accounts} are out of date"

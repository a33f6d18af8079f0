"""Says which Byzantine validators did not attack, and how long users waited for those that did."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from chainsim.report.wording.names import Names
from chainsim.results.judging.outcome import Outcome
from chainsim.results.judging.tolerance import shielding
from chainsim.results.values.summary import RunSummary
from chainsim.support.text.prose import listed
from chainsim.support.text.quantities import plural, seconds
from nodes.byzantine import traits_of
from scenarios.values.units import PPM

NOTABLE_PPM: Final = 50_000


def missing_attacks(summary: RunSummary, names: Names) -> Iterator[str]:
    """Yield clauses on the Byzantine validators that did nothing in any of their faults."""
    every = [deeds for fault in summary.faults for deeds in fault.deeds or ()]
    acted = {deeds.node for deeds in every if deeds.counts}
    # A member of a coalition is guilty of what the others have signed with its key.
    acted.update(summary.culprits)
    for fault in shielding(summary):
        backers = [it.node for it in fault.deeds or () if it.node not in acted and not it.has_led]
        if backers and traits_of(fault.behaviour).AS_PRIMARY:
            yield f"{names.of(backers)} never led, but would have censored the same requests"
            acted.update(backers)
    # A refusal to sign is an act of the whole coalition, although one member is not asked.
    acted.update(node for fault in summary.faults if fault.refusers for node in fault.nodes)
    reasons = {deeds.node: deeds.no_attack for deeds in every if deeds.node not in acted}
    for reason in dict.fromkeys(reasons.values()):
        first, *others = (node for node in reasons if reasons[node] == reason)
        yield f"there was no attack by {names.of([first])}: {reason}"
        if others:
            yield f"the same holds for {names.of(others)}"


def delay(summary: RunSummary, outcome: Outcome) -> str:
    """A clause on the waits during an attack that broke no rule; empty if there were none, or if
    the run without faults shows that they were as usual."""
    waits = summary.highlights and summary.highlights.attack_waits
    if not waits or outcome.violated:
        return ""
    during, usual = waits.during, waits.undisturbed
    bound = "" if waits.are_over else "at least "
    median, longest = bound + seconds(during.p50), bound + seconds(during.max)
    figures = f"the median wait was {median} and the longest {longest}"
    if during.requests == 1:
        figures = f"the wait was {longest}"
    requests = plural(during.requests, "request")
    # The run without faults lacks all of them, so it can't tell which one is to blame.
    if usual is None or not all(fault.behaviour for fault in summary.effective_faults):
        return f"during and just after the attack, {figures} ({requests})"
    limit = PPM + NOTABLE_PPM
    if during.p50 * PPM <= usual.p50 * limit and during.max * PPM <= usual.max * limit:
        return ""
    against = listed([seconds(usual.p50), seconds(usual.max)][: during.requests])
    is_selective = any(fault.censored for fault in summary.faults) and not summary.service.outages()
    effect = "delayed some requests" if is_selective else "slowed the ledger"
    return f"the attack {effect}: {figures}, against {against} without it ({requests})"

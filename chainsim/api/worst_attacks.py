"""Shrinks, describes and saves the worst attacks that ``chainsim explore --worst`` found.

An *attack* is a set of faults of a few validators, added to the scenario's own faults; its
*methods* are the kinds of faults and Byzantine behaviours in it. A ``Trial`` is an attack with its
measured harm. To *shrink* an attack is to simplify it while it does nearly as much harm.
"""

from collections.abc import Iterator
from functools import partial
from hashlib import sha256
from inspect import getmodule
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from chainsim.api.findings import Observer
from chainsim.explore.generate.strategies.attacks import Attack
from chainsim.explore.shrink.budget import ShrinkBudget
from chainsim.explore.shrink.listing import fault_lines
from chainsim.explore.shrink.passes import PASSES, Pass
from chainsim.explore.shrink.shrinker import Shrinker
from chainsim.explore.sweep.outcome import Outcome
from chainsim.explore.sweep.runner import Sweep
from chainsim.explore.sweep.search import AttackSearch, Trial
from chainsim.explore.sweep.worst import SHOWN, Worst, WorstAttack
from chainsim.results.storage.run_folder import as_path_argument
from chainsim.support import wall_clock
from chainsim.support.output_files import write_or_refuse
from chainsim.support.text.quantities import seconds
from nodes.byzantine import is_user_attack
from scenarios.faults import Fault
from scenarios.faults.byzantine import ByzantineFault
from scenarios.loader import brief_toml
from scenarios.schema import Scenario

RESTS: Final = "Within its span, this fault acts only around the business; the file has the times."
"""Added to a fault's description if, in the saved file, it pauses while the scenario is idle."""
FAULT_PASSES: Final = ("fewer faults", "simpler faults", "fewer nodes", "narrower windows")
"""The shrinking passes that change nothing but faults."""


def shrink_and_save_worst(
    search: AttackSearch, sweep: Sweep, folder: Path, limit_s: float, observer: Observer
) -> Worst:
    """Shrink the worst distinct attacks for up to ``limit_s``, and save them in ``folder``. Ctrl-C
    ends the shrinking, and marks ``sweep`` as interrupted."""
    start_ns = wall_clock.now_ns()
    chosen: list[tuple[Trial, bool]] = []  # (trial, whether its shrinking finished)
    for trial in search.ranked():
        if len(chosen) < SHOWN and all(_differs(trial.attack, worse.attack) for worse, _ in chosen):
            left_s = (limit_s - wall_clock.seconds_since(start_ns)) / (SHOWN - len(chosen))
            shrunk = trial, False
            try:
                if left_s > 0 and not sweep.interrupted:
                    shrunk = _shrink(search, trial, left_s, observer)
            except KeyboardInterrupt:
                sweep.interrupted = True
            chosen.append(shrunk)
    chosen.sort(key=lambda entry: -entry[0].harm)
    # An escape is a settlement that an authority's order, such as a freeze, would have stopped but
    # for the attack. The search's best attack of that kind is listed separately, unless a chosen
    # attack causes the same escapes.
    escape = search.escape
    if escape and any(trial.effect.escaped == escape.effect.escaped for trial, _ in chosen):
        escape = None
    # Also save the attacks whose runs were aborted for exceeding the limit on simulated events.
    unfinished = [_save(search, trial, folder, shrunk=False) for trial in search.over_budget]
    return Worst(
        metric=search.goal.metric,
        lowest=search.goal.lowest,
        attackers=search.attacks.count,
        no_evidence=search.goal.no_evidence,
        baseline=search.baseline,
        own_faults=len(search.attacks.base.faults),
        attacks=tuple(_save(search, trial, folder, shrunk=done) for trial, done in chosen),
        unknown=search.unknown,
        named=search.attacks.named,
        escape=_save(search, escape, folder, shrunk=False) if escape else None,
        max_events=search.job.max_events,
        over_budget=len(search.over_budget),
        over_budget_files=tuple(attack.file for attack in unfinished),
        tried_cheating=bool(search.attacks.behaviours),
    )


def _differs(attack: Attack, worse: Attack) -> bool:
    """Whether ``attack`` is worth showing beside the more harmful ``worse``: it uses entirely other
    methods, or shows the effect of just one of ``worse``'s several methods."""
    methods = attack.methods
    return methods.isdisjoint(worse.methods) or (len(methods) == 1 and methods != worse.methods)


def _shrink(
    search: AttackSearch, trial: Trial, limit_s: float, observer: Observer
) -> tuple[Trial, bool]:
    """The simplest attack that is as harmful as ``trial``, and whether shrinking finished."""
    attacks, base_faults = search.attacks, len(search.attacks.base.faults)

    def candidates(simplify: Pass, scenario: Scenario) -> Iterator[Scenario]:
        """Yields simpler versions of the attack. The scenario's own faults stay as they are, and
        every remaining fault must still be caused by an attacker."""
        for simpler in simplify(replace(scenario, faults=scenario.faults[base_faults:])):
            attack = trial.attack._replace(faults=simpler.faults)
            if attack.faults and all(map(attack.actors, attack.faults)):
                yield attacks.scenario(attacks.admit(attack))

    def rated(scenario: Scenario, outcome: Outcome) -> Trial | None:
        attack = trial.attack._replace(faults=scenario.faults[base_faults:])
        return search.trial(attack, outcome.effect_if_passed)

    with observer.watching_shrink() as on_step:
        work = Shrinker(
            attacks.scenario(trial.attack),
            Outcome(seed=attacks.base.seed, found=(), effect=trial.effect),
            # A simpler attack is accepted if it does nearly as much harm as the original.
            lambda *run: (simpler := rated(*run)) is not None and simpler.matches(trial),
            search.run,
            ShrinkBudget(limit_s),
            on_step,
        )
        complete = work.simplify({name: partial(candidates, PASSES[name]) for name in FAULT_PASSES})
    return rated(work.scenario, work.outcome) or trial, complete


def _save(search: AttackSearch, trial: Trial, folder: Path, *, shrunk: bool) -> WorstAttack:
    """Write an attack's scenario into ``folder``, and return its description for the report."""
    attack, metric = trial.attack, search.goal.metric
    actors = [attack.actors(fault) for fault in attack.faults]
    attackers = tuple(dict.fromkeys(id_ for ids in actors for id_ in ids))
    sentences = tuple(map(_describe_fault, attack.faults, actors))
    scenario = search.attacks.scenario(attack)
    if business := search.attacks.business:
        scenario = business.confined(scenario, trial.effect.bridged_us)
        sentences = tuple(
            sentence if fault in scenario.faults else f"{sentence} {RESTS}"
            for sentence, fault in zip(sentences, attack.faults, strict=True)
        )
    title = f"An attack on {scenario.name}: {metric} is {trial.effect.text}"
    text = brief_toml(replace(scenario, title=title, description="\n".join(sentences)))
    file = folder / f"attack-{sha256(text.encode()).hexdigest()[:8]}.toml"
    write_or_refuse(file, text)
    return WorstAttack(
        attackers=attackers,
        effect=trial.effect,
        evidence=any(id_ in trial.effect.culprits for id_ in attackers),
        description=sentences,
        faults=tuple(fault_lines(replace(scenario, faults=(fault,)))[0] for fault in attack.faults),
        shrunk=shrunk,
        file=as_path_argument(file),
    )


def _describe_fault(fault: Fault, actors: tuple[str, ...]) -> str:
    """Describe a fault or a Byzantine behaviour of an attack in one sentence."""
    who = " and ".join(actors)
    phrase = fault.PHRASE.format(who=who, was="were" if len(actors) > 1 else "was", kind=fault.kind)
    if isinstance(fault, ByzantineFault):
        if is_user_attack(fault.behaviour):
            return f"{who} ran the attack {fault.behaviour}."
        module = getmodule(fault.traits)
        chosen = (
            f" In this attack, the delay is {seconds(fault.delay)} instead." if fault.delay else ""
        )
        # The first line of the behaviour's module docstring says what it tries to do. It is called
        # a plan, because this run need not have achieved it.
        return f"{phrase}. Its plan: {str(module.__doc__).splitlines()[0]}{chosen}"
    return f"{phrase}." if "{who}" in fault.PHRASE else f"At {who}, {phrase}."

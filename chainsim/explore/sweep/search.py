"""The search of ``explore --worst``, for the attack that most worsens a metric of a scenario.

An *attack* is up to four faults on the attackers' own machines and links. A *method* is a Byzantine
behaviour or a kind of fault. The scenario first runs without an attack (the *baseline*), and then
once per seed. A seed chooses only the attack; every run uses the scenario's own ``seed``.

The search tries each method once, and then mostly varies the worst attacks so far. It keeps the
worst attack for each combination of methods, so that one strong method doesn't crowd out the others
(after Mouret and Clune's MAP-Elites, 2015). A run that violates a checked property is reported as a
failure, and is not ranked. The search also keeps the attack that lets the most value *escape*, that
is, settle although an authority's order, such as a freeze, would have stopped it in the baseline.

Seeds run in parallel. A seed's attack depends only on the results of seeds at least ``LAG`` before
it, so the search gives the same result with any number of processes.

To keep runs fast in a scenario of over an hour, attacks pause between the planned transactions, and
each run has a budget of events. So the search misses harm that builds up over idle hours.
"""

from collections import deque
from contextlib import suppress
from itertools import combinations
from typing import Final, NamedTuple

from msgspec.structs import replace

from chainsim.explore.generate.model import cast_of
from chainsim.explore.generate.strategies.attacks import Attack, Attacks
from chainsim.explore.generate.strategies.censorship import CENSOR, Censorship
from chainsim.explore.sweep.attack_run import MeteredRun, run_attack
from chainsim.explore.sweep.effect import Effect
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.outcome import Outcome
from chainsim.support.stopping import Abandoned
from scenarios.schema import Scenario
from scenarios.support.rng import PPM, Stream

LAG: Final = 8
"""The number of seeds that can be in progress at once."""
FRESH: Final = 250_000
"""The chance, in parts per million (ppm), that a seed draws a new attack rather than varying
one."""
AIMED: Final = 500_000
"""The chance (ppm) that a new attack censors a planned transaction, if the metric is about
money."""
NEXT_WORST: Final = 500_000
"""The chance (ppm) of skipping each attack, worst first, when one is picked to be varied."""
KEPT_PERCENT: Final = 99
"""A simpler attack replaces another if it does this much of its harm."""
TRIES: Final = 8
"""The draws that a seed makes to find an attack that is valid and hasn't been run."""
MAX_GROWTH: Final = 10
SPARE_EVENTS: Final = 20_000
"""In a long scenario, a run may take ``MAX_GROWTH`` times the baseline's events, plus this many."""


class Trial(NamedTuple):
    """An attack, its measured ``effect``, and the ``harm``: how much worse the metric was than in
    the baseline, in the metric's unit."""

    attack: Attack
    effect: Effect
    harm: int

    def matches(self, other: Trial) -> bool:
        """Whether this attack does nearly as much harm as ``other``, or more."""
        return 100 * self.harm >= KEPT_PERCENT * other.harm


def _escapes_more(effect: Effect, other: Effect) -> bool:
    """Whether more value escapes in ``effect`` than in ``other``.

    Assets without an exchange rate can't be added up, so the first asset that differs decides.
    """
    for asset in other.escaped | effect.escaped:
        if difference := effect.escaped.get(asset, 0) - other.escaped.get(asset, 0):
            return difference > 0
    return False


class AttackSearch:
    """Searches for the worst attack, with one attack per seed.

    Implements ``feedback.Feedback``. Creating it runs the base scenario, as the baseline.
    """

    def __init__(self, job: Job) -> None:
        assert job.goal is not None
        self.goal: Final = job.goal
        self.attacks: Final = Attacks(job.base, job.model, job.goal.attackers)
        self.job = job
        """The job for the seeds, with its budget of events."""
        self.failures: Final[list[Outcome]] = []
        """The failed runs that belong to no seed: the baseline, and runs that simplify an
        attack."""
        self.baseline = Effect()
        with suppress(Abandoned):  # Time ran out, so no attack will be run either.
            baseline_run = MeteredRun(job, job.base.seed, job.base)
            self.baseline = self._note_failure(baseline_run.outcome).effect or Effect()
            if self.attacks.business:  # a long scenario
                self.job = replace(job, max_events=MAX_GROWTH * baseline_run.events + SPARE_EVENTS)
        self.over_budget: Final[list[Trial]] = []
        """The seeds' runs that exceeded the budget."""
        self.tried: Final[set[str]] = set()
        """The methods of all finished runs."""
        self.unknown = 0
        """The number of runs in which the metric could not be measured."""
        leader_order = cast_of(job.base).leaders
        start = (
            leader_order.index(self.baseline.leader) if self.baseline.leader in leader_order else 0
        )
        self._leaders: Final = self.attacks.team(leader_order[start:])
        """The attackers: the leader and its successors, unless the user named others."""
        self._untried: Final = list(self.attacks.methods)
        Stream(job.origin, "explore/worst/order").shuffle(self._untried)
        is_aimed = self.goal.is_money and CENSOR in self.attacks.methods
        self._censorship: Final = Censorship(job.base) if is_aimed else None
        self._first_faults: Final = (
            self._censorship.openings(self._leaders[0]) if self._censorship else []
        )
        """Faults that censor chosen transactions. They are tried before all other attacks."""
        if CENSOR in self.attacks.methods:
            # Whatever the metric, begin by censoring authorities' orders, so that value may escape.
            first = (self._censorship or Censorship(job.base)).of_authorities(self._leaders[0])
            self._first_faults[:] = dict.fromkeys((*first, *self._first_faults))
        self.escape: Trial | None = None
        """The attack that lets the most value escape, whatever it does to the metric."""
        self._proposed: Final[dict[int, Attack]] = {}
        self._known: Final[set[Attack]] = set()
        self._next = job.origin
        """The first seed whose result hasn't been learnt yet."""
        self._recent: Final[deque[tuple[int, Trial]]] = deque()
        """(seed, result) for the results that are too recent to influence a proposal (``LAG``)."""
        self._worst: Final[dict[frozenset[str], Trial]] = {}
        """The most harmful trial for each combination of methods."""

    def run(self, scenario: Scenario) -> Outcome:
        """Run a scenario in this process, with the same checks as the sweep's seeds."""
        return self._note_failure(run_attack(self.job, scenario.seed, scenario))

    def _note_failure(self, outcome: Outcome) -> Outcome:
        """Add the outcome to ``failures`` if it is one, and return it."""
        if outcome.found:
            self.failures.append(outcome)
        return outcome

    def may_begin(self, seed: int) -> bool:
        """Whether the search has all the earlier results needed to choose this seed's attack."""
        return seed - LAG < self._next

    def propose(self, seed: int) -> Scenario:
        """Return the base scenario with the attack chosen for ``seed``."""
        stream, ranked = Stream(seed, "explore/worst"), self.ranked(seed - LAG)
        is_fresh = bool(self._first_faults or self._untried) or not ranked or stream.chance(FRESH)
        attack = Attack((), ())
        for _ in range(TRIES):
            drawn = self._new_attack(stream) if is_fresh else self._varied_attack(ranked, stream)
            attack = self.attacks.admit(drawn)
            if attack.faults and attack not in self._known:
                break
        self._known.add(attack)
        self._proposed[seed] = attack
        return self.attacks.scenario(attack)

    def _new_attack(self, stream: Stream) -> Attack:
        """Generate a new attack. Each method is first tried by the leader, which can harm most."""
        attacks = self.attacks
        if self._first_faults:
            return Attack(self._leaders, (self._first_faults.pop(0),))
        if self._untried:
            return attacks.fresh(self._untried.pop(), self._leaders, stream, plain=True)
        if self._censorship and stream.chance(AIMED):
            return Attack(self._leaders, (self._censorship.drawn(self._leaders[0], stream),))
        other = stream.pick(attacks.base.validators).id
        team = self._leaders if stream.chance(PPM // 2) else attacks.team((other,))
        return attacks.fresh(stream.pick(attacks.methods), team, stream, plain=False)

    def _varied_attack(self, ranked: list[Trial], stream: Stream) -> Attack:
        """Derive an attack from two earlier ones, which are picked with a bias to the worst."""

        def picked() -> Attack:
            return next(
                (trial for trial in ranked if not stream.chance(NEXT_WORST)), ranked[0]
            ).attack

        return self.attacks.varied(picked(), picked(), stream)

    def learn(self, seed: int, effect: Effect | None) -> None:
        """Add a seed's result, in seed order; None for a run that failed."""
        attack, self._next = self._proposed.pop(seed), seed + 1
        self.tried.update(attack.methods)
        if effect and effect.over_budget:
            # Remember the idle gaps in which a request waited, so the attack could have gone on.
            unfinished = Effect(bridged_us=effect.bridged_us + effect.unbridged_us)
            self.over_budget.append(Trial(attack, unfinished, harm=0))
        elif effect and self.goal.badness(effect) is None:
            self.unknown += 1
        if trial := self.trial(attack, effect):
            self._recent.append((seed, trial))
        if effect and not self._is_exposed(attack, effect):
            known = self.escape.effect if self.escape else self.baseline
            if _escapes_more(effect, known):
                self.escape = Trial(attack, effect, harm=0)

    def _is_exposed(self, attack: Attack, effect: Effect) -> bool:
        """Whether an attacker was proven guilty, although the goal is an attack without
        evidence."""
        return self.goal.no_evidence and not set(effect.culprits).isdisjoint(attack.attackers)

    def trial(self, attack: Attack, effect: Effect | None) -> Trial | None:
        """Compute an attack's harm; None if it did no harm, or if it ``_is_exposed``."""
        if effect is None or (badness := self.goal.badness(effect)) is None:
            return None
        if self._is_exposed(attack, effect):
            return None
        harm = badness - (self.goal.badness(self.baseline) or 0)
        return Trial(attack, effect, harm) if harm > 0 and attack.faults else None

    def ranked(self, last_seed: int | None = None) -> list[Trial]:
        """The worst attack for each combination of methods, up to ``last_seed``, worst first. An
        attack is omitted if a subset of its methods does as much harm."""
        while self._recent and (last_seed is None or self._recent[0][0] <= last_seed):
            _, trial = self._recent.popleft()
            if trial.harm > self._worst.setdefault(trial.attack.methods, trial).harm:
                self._worst[trial.attack.methods] = trial
        needed = (trial for trial in self._worst.values() if not self._has_simpler(trial))
        return sorted(needed, key=lambda trial: -trial.harm)

    def _has_simpler(self, trial: Trial) -> bool:
        """Whether a proper subset of the trial's methods is known to do nearly as much harm."""
        methods = trial.attack.methods
        subsets = (
            subset for size in range(1, len(methods)) for subset in combinations(methods, size)
        )
        simpler = (self._worst.get(frozenset(subset)) for subset in subsets)
        return any(other is not None and other.matches(trial) for other in simpler)

"""Makes a seed's runs for the search strategy ``protocol``, which tests consensus without a ledger.

A *kernel* runs the nodes and checks their decisions. Each seed has a budget of simulated events.

1. Two runs without faults *study* the protocol, and learn its ``ProtocolProfile``.
2. *Blind* runs draw faults at random, without regard to their effect.
3. *Directed* runs steer towards a fork. They use *trials*: experiments on copies of a node.

A *move* is a kind of fault that a run may use. For example, ``twins`` runs a Byzantine validator as
two copies, and ``secret`` lets one node decide unknown to the others.
"""

from bisect import bisect_right
from collections.abc import Callable, Iterator
from itertools import accumulate, count
from typing import Final, Literal

from msgspec.structs import replace

from chainsim.explore.generate.model import FaultModel, resized
from chainsim.explore.protocol.adversary import Adversary
from chainsim.explore.protocol.directed.choices import Choices
from chainsim.explore.protocol.directed.profile import ProtocolProfile
from chainsim.explore.protocol.directed.run import DirectedRun, learn_normal_case
from chainsim.explore.protocol.moves import TWINS, allowed_moves, draw_moves
from chainsim.users_protocols.protocol_run.kernel import Kernel
from chainsim.users_protocols.protocol_run.replay import Recovery
from chainsim.users_protocols.protocol_run.run import PROTOCOL_ERRORS, Finished
from consensus.types import max_byzantine
from scenarios.derived_facts import protocol_declaration
from scenarios.faults.byzantine import ALTER
from scenarios.market.committee import keyless_committee
from scenarios.schema import Scenario
from scenarios.support.rng import Stream, derive_bytes

SETUP_EVENTS: Final = 50
"""The cost, in events, that is charged for starting a run. Without it, a protocol that does nothing
would never use up the budget."""
BLIND_PERCENT: Final = 50
"""Share of a seed's events for blind runs. Blind and directed runs find different bugs, so each
sort gets about half of the CPU time. Counting events instead of time keeps a seed deterministic."""
BLIND_PERCENT_WITHOUT_TRIALS: Final = 60
"""The blind runs' share if nodes can't be copied, which makes a directed run's events cost more."""

SIZE_EXPONENTS: Final = {"byzantine": 3, "crash": 1}
"""A network of n validators is drawn with a weight of 1 / n ** exponent, since the cost of a run
grows with n squared. The exponent is lower for crash-tolerant protocols: their runs are short, and
some of their bugs need five nodes."""
SIZE_WEIGHT: Final = 10**9
"""Scale of the sizes' weights. It is large, so that integer division keeps their ratios."""
ATTACKER_PERCENT: Final = 80
"""Share of a Byzantine protocol's directed runs with an attacker. Some bugs need none."""
ATTACKER_TURNS: Final = (0, 0, 1, None, None)
"""Choices for when a Byzantine node leads: 0 is first, 1 second, and None leaves it to chance. An
attacker can do most as the leader, and runs are too short to wait long for its turn."""

Undirected = Literal["no-decision", "no-isolation"]
"""Why a seed makes no directed runs: the protocol decided nothing while it was studied, or the
fault model has no way to cut off a node."""


class Runs:
    """The runs of one seed. They share what they learn about the protocol."""

    def __init__(self, base: Scenario, model: FaultModel, seed: int) -> None:
        self._base: Final = base
        self._model: Final = model
        self._seed: Final = seed
        self._profile: Final = ProtocolProfile()
        self.undirected: Undirected | None = None
        """Why ``within`` makes no directed runs; None if it does, or has not finished its study."""

    def within(self, events: int) -> Iterator[Finished]:
        """Study the protocol, and then make runs until they have cost ``events`` events."""
        yield from self.study()
        self.undirected = self._why_undirected()
        blind_events = events * self._blind_percent() // 100
        yield from _runs_until(self.blind, blind_events)
        yield from _runs_until(self.directed, events - blind_events)

    def _why_undirected(self) -> Undirected | None:
        # A directed run needs a decision, and a way to cut off the node that makes it.
        if not self._profile.decides:
            return "no-decision"
        if "secret" not in allowed_moves(self._base, self._model, is_byzantine=False):
            return "no-isolation"
        return None

    def _blind_percent(self) -> int:
        if self.undirected:
            return 100
        if not self._profile.allows_trials:
            return BLIND_PERCENT_WITHOUT_TRIALS
        return BLIND_PERCENT

    def study(self) -> Iterator[Finished]:
        """Make the two runs without faults from which the protocol's profile is learnt."""
        stream = self._stream("study")
        scenario = self._scenario(min(self._model.sizes, default=0), "study")
        yield _run_kernel(Kernel(scenario, ()), self._profile.learn_gossip)
        choices = Choices(stream)
        yield _run_kernel(
            Kernel(scenario, ()), lambda run: learn_normal_case(run, self._profile, choices)
        )

    def blind(self, number: int) -> Finished:
        """Make a run whose moves are drawn without regard to their effect."""
        stream, scenario, allowed = self._draw(f"blind/{number}")
        moves = draw_moves(allowed, stream, self._profile.rounds)
        byzantine: tuple[str, ...] = ()
        if moves.twins or moves.lying:
            byzantine = _draw_byzantine(scenario, stream, first="")
        return _run_kernel(
            Kernel(scenario, byzantine), lambda run: Adversary(run, moves, allowed, stream).run()
        )

    def directed(self, number: int) -> Finished:
        """Make a run that pursues a fork."""
        stream, scenario, allowed = self._draw(f"directed/{number}")
        choices = Choices(stream)
        byzantine: tuple[str, ...] = ()
        if allowed & {TWINS, ALTER} and choices.chance(ATTACKER_PERCENT):
            ids = keyless_committee(scenario).leaders
            turn = choices.pick(ATTACKER_TURNS)
            first = ""
            if turn is not None and self._profile.first_proposer in ids:
                first = ids[(ids.index(self._profile.first_proposer) + turn) % len(ids)]
            byzantine = _draw_byzantine(scenario, stream, first)
        return _run_kernel(
            Kernel(scenario, byzantine),
            lambda run: DirectedRun(run, self._profile, allowed, choices).run(),
        )

    def _draw(self, name: str) -> tuple[Stream, Scenario, frozenset[str]]:
        """The random stream of a run, its scenario, and the moves that it may make."""
        stream = self._stream(name)
        scenario = self._scenario(self._size(stream), name)
        allowed = allowed_moves(self._base, self._model, is_byzantine=_max_faulty(scenario) > 0)
        return stream, scenario, allowed

    def _size(self, stream: Stream) -> int:
        """Draw a number of validators; 0 means that the base scenario's number is kept."""
        sizes = self._model.sizes
        if not sizes:
            return 0
        exponent = SIZE_EXPONENTS[protocol_declaration(self._base).fault_model]
        weight_sums = list(accumulate(SIZE_WEIGHT // size**exponent for size in sizes))
        return sizes[bisect_right(weight_sums, stream.below(weight_sums[-1]))]

    def _stream(self, name: str) -> Stream:
        return Stream(self._seed, f"explore/protocol/{name}")

    def _scenario(self, size: int, name: str) -> Scenario:
        """The base with a seed of its own, and with ``size`` validators unless that is 0."""
        scenario = resized(self._base, size) if size else self._base
        return replace(scenario, seed=int.from_bytes(derive_bytes(self._seed, name, 4), "big"))


def _runs_until(make: Callable[[int], Finished], max_events: int) -> Iterator[Finished]:
    """Yield ``make(1)``, ``make(2)`` and so on, until these runs have cost ``max_events``."""
    events = 0
    for number in count(1):
        if events >= max_events:
            return
        finished = make(number)
        events += SETUP_EVENTS + finished.kernel.work + finished.kernel.trial_events
        yield finished


def _max_faulty(scenario: Scenario) -> int:
    return max_byzantine(len(scenario.validators), protocol_declaration(scenario).fault_bound)


def _draw_byzantine(scenario: Scenario, stream: Stream, first: str) -> tuple[str, ...]:
    """Draw as many Byzantine validators as the protocol tolerates, with ``first`` among them."""
    ids = [validator.id for validator in scenario.validators]
    candidates = sorted(stream.sample(ids, len(ids)), key=lambda id_: id_ != first)
    return tuple(sorted(candidates[: _max_faulty(scenario)], key=ids.index))


def _run_kernel(kernel: Kernel, drive: Callable[[Kernel], None]) -> Finished:
    """Start a kernel, and let ``drive`` take its steps."""
    try:
        with kernel.program.running(lambda: kernel.events + kernel.trial_events):
            kernel.start()
            drive(kernel)
            # ``work`` exceeds ``events`` if handlers sent or stored unusually much, which may be
            # the start of unbounded growth. Run on over a healthy network, so that it would hit
            # the limit on work.
            if kernel.work > kernel.events and not kernel.judge.has_failed:
                Recovery(kernel).decides()
    except PROTOCOL_ERRORS as error:
        kernel.drop_records()
        return Finished(kernel, error)
    return Finished(kernel)

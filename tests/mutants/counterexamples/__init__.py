"""One saved scenario for each mutant that would otherwise need a sweep to expose it.

Each scenario fails as its row says with the mutant, and passes without it; see
``tests/simulation/checks/test_counterexamples.py``. ``make counterexamples`` searches for those
that are missing or no longer do.
"""

import shlex
import sys
from pathlib import Path

import msgspec

from chainsim.checks.suite import SPECIFICATION
from chainsim.examples import tendermint
from chainsim.explore.mutants import Planted, planted
from chainsim.explore.sweep.outcome import BROKEN, Found, Outcome, run_scenario
from chainsim.users_protocols.external import commands
from nodes.hostile_clients import ATTACKS
from scenarios.loader import load
from scenarios.schema import Scenario
from scenarios.syntax.overrides import parse_setting

FOLDER = Path(__file__).parent


class Counterexample(msgspec.Struct, frozen=True, kw_only=True):
    """A bug, the violation that it must cause, and the sweep that can find a scenario for it."""

    name: str
    mutant: Planted | None = None
    protocols: tuple[str, str] | None = None
    """For a bug that is a protocol of its own: the correct protocol, and the broken one."""
    check: str = ""
    """The check that must fail; if empty, any check."""
    category: str = ""
    words: str = ""
    """A part of the violation's message."""
    base: str = "explore-base"
    settings: tuple[str, ...] = ()
    strategy: str = "swarm"

    @property
    def path(self) -> Path:
        return FOLDER / f"{self.name}.toml"

    def load(self, source: str, *settings: str, has_bug: bool) -> Scenario:
        """Loads a scenario with the correct or the broken protocol."""
        if self.protocols is not None:
            chosen = parse_setting(f"consensus.protocol={self.protocols[has_bug]}")
            settings += tuple(setting.text for setting in commands.resolved([chosen]))
        return load(source, settings)

    def run(self, scenario: Scenario, *, has_bug: bool) -> Outcome:
        further = (SPECIFICATION,) if self.check == SPECIFICATION else ()
        with planted(self.mutant if has_bug else None):
            return run_scenario(scenario, further=further, until_failed=self.check)

    def run_saved(self, *, has_bug: bool) -> Outcome:
        return self.run(self.load(str(self.path), has_bug=has_bug), has_bug=has_bug)

    def violation_in(self, outcome: Outcome) -> Found | None:
        """The expected violation, if a run has it."""
        for found in outcome.found:
            is_alike = self.check in ("", found.check) and self.category in ("", found.category)
            if is_alike and self.words in found.detail:
                return found
        return None


def saved(name: str, *settings: str) -> Scenario:
    """Loads the saved scenario of a mutant."""
    return load(str(FOLDER / f"{name}.toml"), settings)


def _mutant(table: str, number: int, suffix: str = "", **fields: object) -> Counterexample:
    mutant = Planted(f"tests.mutants{table}", number)
    return Counterexample(name=f"{number}{suffix}", mutant=mutant, **fields)


def _raft(bug: str, check: str) -> Counterexample:
    protocols = ("tests.simulation.consensus.raft:Raft", f"tests.simulation.consensus.raft:{bug}")
    return Counterexample(name=f"raft-{bug}", protocols=protocols, check=check)


def _tendermint(bug: str) -> Counterexample:
    correct = "exec:" + shlex.join([sys.executable, "-S", tendermint.__file__])
    return Counterexample(
        name=f"tendermint-{bug}",
        protocols=(correct, f"{correct} {bug}"),
        check="agreement",
        base="explore-twins",
        strategy="twins",
    )


def _only(*kinds: str) -> str:
    return f"explore.kinds={list(kinds)}"


def _one_cycle(feature: str) -> dict[str, object]:
    """The sweep of a ledger alone, whose market has one life cycle and no near misses."""
    settings = (
        f'workload[0].features=["{feature}"]',
        "workload[0].cycles=1",
        "workload[0].near_misses=0",
    )
    return {"base": "explore-money", "strategy": "ledger", "settings": settings}


QBFT = "consensus.protocol=qbft"
_TWINS = {"base": "explore-twins", "strategy": "twins"}
_MONEY = {"base": "explore-money"}
_LIMITS = _one_cycle("limits")
_SHORTFALLS = _one_cycle("shortfalls")
_HALTS = _one_cycle("halts")
_UNJUSTIFIED = {"category": "unjustified-proposal", "settings": (QBFT,)}
_LOCKED_OUT = {"check": "no-needless-view-change", "strategy": "random"}
_ATTACKS = (_only(*ATTACKS), "explore.slow_network=0")
_SUCCESSIONS = (_only("add-validator", "remove-validator", "crash"),)
_SLOW_NETWORK = ("explore.slow_network=1.0", "explore.byzantine=0")

COUNTEREXAMPLES = (
    _mutant("", 1, check=SPECIFICATION, words=": rule 4"),
    _mutant("", 2, check="agreement", **_TWINS),
    _mutant("", 2, "-specification", check=SPECIFICATION, words=": rule 4"),
    _mutant("", 3, check="chain-integrity"),
    _mutant("", 8, check="agreement"),
    _mutant("", 8, "-specification", check=SPECIFICATION, words=": rule 13"),
    _mutant("", 17, check=BROKEN),
    _mutant("", 31, check="coupons", **_MONEY),
    _mutant("", 32, check="delivery-versus-payment", **_MONEY),
    _mutant(".further", 116, category="livelock", settings=_SLOW_NETWORK),
    _mutant(".further", 212, check=SPECIFICATION, words="not its primary"),
    _mutant(".further", 320, settings=_ATTACKS, **_LOCKED_OUT),
    _mutant(".further", 321, settings=_ATTACKS, **_LOCKED_OUT),
    _mutant(".qbft", 403, words="PREPARE of round", **_UNJUSTIFIED),
    _mutant(".qbft", 404, words="PREPARE of round", **_UNJUSTIFIED),
    _mutant(".qbft", 410, words="ROUND-CHANGE without a valid signature", **_UNJUSTIFIED),
    _mutant(".qbft", 413, settings=(QBFT,)),
    _mutant(".recovery", 504, category="no-quorum", settings=(QBFT,)),
    _mutant(".recovery", 505, category="vote-after-amnesia", settings=(QBFT,)),
    _mutant(".recovery", 507, category="broken-promise", settings=(QBFT,)),
    _mutant(".recovery", 508, category="broken-promise", settings=(QBFT,)),
    _mutant(".recovery", 511, **_UNJUSTIFIED),
    _mutant(".recovery", 514, category="groundless-view-change", settings=(QBFT,)),
    _mutant(".recovery", 517, category="no-quorum", settings=(QBFT,)),
    _mutant(".recovery", 522, check="chain-integrity", words="is not a member"),
    _mutant(".recovery", 523, check="chain-integrity", words="signature is wrong"),
    _mutant(".ledger", 607, check="no-wrongful-refusal", words="E_ABROAD", **_LIMITS),
    _mutant(".ledger", 608, check="eligibility", words="max_share", **_LIMITS),
    _mutant(".ledger", 609, check="eligibility", words="max_investors", **_LIMITS),
    _mutant(".ledger", 610, check="registers", words="as locks", **_LIMITS),
    _mutant(".ledger", 611, check="securities", words="COMMODITY_MINT", **_SHORTFALLS),
    _mutant(".ledger", 612, check="securities", words="in the vault", **_SHORTFALLS),
    _mutant(".ledger", 613, check="restraints", words="DVP_SETTLE", **_HALTS),
    _mutant(".ledger", 614, check="restraints", words="COMMODITY_REDEEM", **_SHORTFALLS),
    _mutant(".conformance", 701, check="liveness", settings=(QBFT,)),
    _mutant(".conformance", 702, check="liveness", settings=(QBFT,)),
    _mutant(".conformance", 703, check=BROKEN, settings=(QBFT,)),
    _mutant(".conformance", 704, check="one-signed-digest", settings=(QBFT,)),
    _mutant(".membership", 902, check="liveness", settings=_SUCCESSIONS),
    _mutant(".membership", 903, check="liveness", settings=_SUCCESSIONS),
    _mutant(".membership", 907, check="liveness", settings=("explore.configure=1.0",)),
    _raft("ForgetsTerm", "one-leader-per-term"),
    _raft("ForgetsVote", "one-leader-per-term"),
    _raft("CommitsWithoutMajority", "agreement"),
    _raft("VotesForStaleLogs", "agreement"),
    _raft("NeverRetriesElection", "liveness"),
    *map(_tendermint, tendermint.BUGS),
)

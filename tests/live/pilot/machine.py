"""A state machine that runs the operator's procedures on real nodes, in any order.

It keeps the fault budget: at most one validator is killed, out of disk space or without its key. It
requires that

- every payment is executed at most once, and every answer agrees with the chain (``Account``);
- the daily routine pays each coupon and redemption exactly once (``CentralBank``);
- ``collect`` raises no alarm, and its requests table agrees with the chain (``Network.collect``);
- no node gets a block before its admission or after the end of its epoch (``outsiders``);
- no command ends in a traceback or with exit code 70 (``Command.wait``).
"""

import shutil
import signal
import sys
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from hypothesis import HealthCheck, Phase, reject, seed, settings
from hypothesis import strategies as st
from hypothesis.stateful import (
    RuleBasedStateMachine,
    initialize,
    invariant,
    rule,
    run_state_machine_as_test,
)

from chainsim.support import wall_clock
from nodes.ledger.versions import LATEST_RULES
from tests.live.pilot.account import Payment
from tests.live.pilot.central_bank import CentralBank
from tests.live.pilot.commands import eventually, previous_release
from tests.live.pilot.network import FOUNDERS, Network
from tests.live.pilot.payer import Payer

NEWCOMERS = ("exchange-b", "exchange-c")
PICKS = st.integers(0, 59)
"""Selects from a list of up to six items with equal chances."""
PAUSES_S = st.sampled_from((0, 0, 0, 0, 0.1, 0.5, 2, 5))
CO_SIGNING_S = st.sampled_from((0, 2, 35))


OPERATIONS: dict[str, st.SearchStrategy[dict[str, Any]]] = {}
"""The arguments of each operation. One rule draws among them all: of several rules, Hypothesis
would use only a random subset in each sequence, and few procedures would meet."""


def operation[T](**arguments: st.SearchStrategy[Any]) -> Callable[[T], T]:
    def register(method: Any) -> Any:
        OPERATIONS[method.__name__] = st.fixed_dictionaries(arguments)
        return method

    return register


class Change(NamedTuple):
    """A change of the validator set whose request file awaits its signatures."""

    validator: str
    file: str


def _chosen[T](items: Sequence[T], pick: int) -> T:
    return items[pick % len(items)]


class Operators(RuleBasedStateMachine):
    """The operators of all institutions. An operation first does what it depends on."""

    def __init__(self, root: Path, steps: list[str]) -> None:
        """``steps`` receives the name of each operation."""
        super().__init__()
        self.root, self.steps = root, steps
        self.members = list(FOUNDERS)
        self.newcomers = list(NEWCOMERS)
        self.revoked: list[str] = []
        self.epoch = 0
        self.change: Change | None = None
        self.impaired = ""
        """The member that is stopped or has a full disk."""
        self.outsiders: dict[str, int] = {}
        """The last block that each running node without a right to the ledger may have."""
        self.in_folder_only: set[Payment] = set()
        """Payments under version 1 of the rules, whose references a restore would lose."""
        self.in_backup: set[Payment] = set()
        self.unrepeatable: set[Payment] = set()

    def deploy(self, protocol: str, rules: int) -> None:
        self.steps[:] = [f"deploy {protocol} {rules}"]
        self.root = Path(tempfile.mkdtemp(dir=self.root))  # a failed sequence is run again
        self.operate(Network(self.root, f"consensus.protocol={protocol}", rules=rules), rules)

    def operate(self, network: Network, rules: int) -> None:
        self.network, self.rules, self.payer = network, rules, Payer(network)
        self.bank = CentralBank(network)
        for name in (*FOUNDERS, "payer"):
            network.back_up(name)

    def teardown(self) -> None:
        if hasattr(self, "network"):
            self.network.close()

    @rule(data=st.data(), pause_s=PAUSES_S)
    def step(self, data: st.DataObject, pause_s: float) -> None:
        is_possible = {
            "repair": self.impaired,
            "upgrade": self.rules < LATEST_RULES,
            "admit": self.newcomers,
            "co_sign": self.change,
            "revoke": self._exchanges(),
        }
        name = data.draw(st.sampled_from([it for it in OPERATIONS if is_possible.get(it, True)]))
        self.steps.append(name)
        getattr(self, name)(**data.draw(OPERATIONS[name]))
        wall_clock.sleep(pause_s)

    # Payments

    def _new(self, count: int, *, queued: bool, is_covered: bool = True) -> list[Payment]:
        type_ = "PAYMENT_QUEUE" if queued and is_covered and self.rules > 1 else "TRANSFER"
        payments = [self.payer.account.new(type_, is_covered=is_covered) for _ in range(count)]
        self.in_folder_only.update(payments if self.rules == 1 else ())
        return payments

    def _repeatable(self) -> list[Payment]:
        return [it for it in self.payer.account.payments if it not in self.unrepeatable]

    @operation(count=st.integers(1, 3), kind=st.integers(0, 4))
    def pay(self, count: int, kind: int) -> None:
        self.payer.pay(*self._new(count, queued=kind < 3, is_covered=kind < 4))
        self.payer.read_balance()

    @operation(count=st.integers(1, 3), queued=st.booleans(), after_ms=st.integers(0, 250))
    def kill_the_payer(self, count: int, queued: bool, after_ms: int) -> None:
        payments = self._new(count, queued=queued)
        self.payer.pay_on_a_full_disk(payments[0])
        self.payer.pay_until_killed(payments, after_ms / 1000)

    @operation(pick=PICKS)
    def retry(self, pick: int) -> None:
        """Repeats one of the latest calls, and reads its receipt before and after."""
        payment = _chosen(self._repeatable()[:-4:-1] or self._new(1, queued=True), pick)
        self.payer.read_receipt(payment)
        if payment in self.payer.account.results and pick % 2:
            self.payer.reuse_reference(payment)
        self.payer.pay(payment)
        self.payer.read_receipt(payment)

    @operation()
    def back_up(self) -> None:
        for name in (*self.members, "payer"):
            self.network.back_up(name)
        self.in_backup = set(self.payer.account.results)

    @operation(pick=PICKS)
    def restore_the_payer(self, pick: int) -> None:
        """Pays, goes back to the last backup, and repeats the latest calls."""
        self.payer.pay(*self._new(1, queued=True))
        self.network.restore("payer")
        self.unrepeatable |= self.in_folder_only - self.in_backup
        self.retry(pick)
        self.payer.pay(*self._repeatable()[-3:])

    @operation(days=st.integers(0, 5), funds=st.booleans(), after_ms=st.integers(0, 400))
    def run_the_daily_routine(self, days: int, funds: bool, after_ms: int) -> None:
        if funds:
            self.bank.fund()
        self.bank.run(days, killed_after_s=after_ms / 1000)

    # Failures

    @operation()
    def repair(self) -> None:
        """Brings back the impaired member, and waits until it has caught up."""
        name, self.impaired = self.impaired, ""
        if name in self.network.nodes:
            self.network.set_disk(name, is_full=False)
        elif name:
            self.network.start(name)
        self._await_members()

    def _free_the_budget(self) -> None:
        self.repair()
        if self.change and self.change.validator in set(self.members) & self.outsiders.keys():
            self.co_sign()

    def _serving(self) -> list[str]:
        return [it for it in self.members if it != self.impaired and it not in self.outsiders]

    def _await_members(self) -> int:
        """Waits until all serving members are in the current epoch at one height; returns that."""

        def places() -> set[tuple[int, int]]:
            metric = self.network.metric
            return {(metric(it, "epoch"), metric(it, "height")) for it in self._serving()}

        def agreed() -> list[int]:
            found = places()
            return [height for epoch, height in found if len(found) == 1 and epoch == self.epoch]

        return eventually(f"{self._serving()} agree in epoch {self.epoch}", agreed)[0]

    @operation(pick=PICKS)
    def kill(self, pick: int) -> None:
        self._free_the_budget()
        self.impaired = _chosen(self.members, pick)
        self.network.stop(self.impaired, signal.SIGKILL)

    @operation(pick=PICKS, stops=st.booleans())
    def fill_a_disk(self, pick: int, stops: bool) -> None:
        self._free_the_budget()
        name = self.impaired = _chosen(self.members, pick)
        self.network.set_disk(name, is_full=True)
        self.payer.pay(*self._new(1, queued=False))
        eventually("health says so", lambda: "the disk is full" in self.network.health(name))
        if stops:
            assert self.network.stop(name).code == 0
            done = self.network.run("node", f"net/{name}", codes=(2,), is_full=True)
            assert "no space is left" in done.errors, done

    # Changes of the validator set and the rules

    def _request(self, type_: str, body: str) -> str:
        file = f"request-{len(list(self.root.glob('request-*')))}.json"
        self.network.submit("mof", type_, "--body", body, "--request", file)
        return file

    def _sign(self, file: str, *others: str) -> None:
        for name in dict.fromkeys((*self.members, *others)):
            if name != "mof":
                self.network.submit(name, "--sign", file, "--yes")

    def signed_upgrade(self, version: int) -> str:
        """Returns a request file for an upgrade, which all members have signed."""
        file = self._request("RULES_UPGRADE", f"version = {version}")
        self._sign(file)
        return file

    def refuse_upgrade(self, file: str, culprits: Sequence[str], *options: str) -> None:
        """Requires that the upgrade is not sent, and that just the ``culprits`` are named."""
        done = self.network.run("submit", "net/mof", "--send", file, *options, codes=(2,))
        named = {line.split()[0] for line in done.errors.splitlines()}
        assert named & set(self.members) == set(culprits), done

    @operation(pick=PICKS, stale=st.integers(1, 2), is_down=st.booleans())
    def upgrade(self, pick: int = 0, stale: int = 0, is_down: bool = False) -> None:
        """Upgrades while ``stale`` members still run the previous release. If one ``is_down``
        instead, its operator then starts it with that release."""
        if not stale:
            self._upgrade(LATEST_RULES)
            return
        self._free_the_budget()
        network, previous = self.network, previous_release(self.root)
        names = [_chosen(self.members, pick + n) for n in range(1 if is_down else stale)]
        file = self.signed_upgrade(LATEST_RULES)
        if is_down:
            self.impaired = names[0]
            assert network.stop(self.impaired).code == 0
            self.refuse_upgrade(file, names)
            self._upgrade(LATEST_RULES, file)
            self.payer.pay(*self._new(1 + pick % 6, queued=False))
            network.start(self.impaired, previous)
            done = network.nodes.pop(self.impaired).wait()
            assert (done.code, "Install a release" in done.errors) == (2, True), done
            return
        for name in names:
            self._restart(name, previous)
        while names:
            self.refuse_upgrade(file, names, "--without", names[0])
            self.payer.pay(*self._new(1, queued=False))
            self._restart(names.pop())
        self._upgrade(LATEST_RULES, file)

    def _restart(self, name: str, release: Path | None = None) -> None:
        assert self.network.stop(name).code == 0
        self.network.start(name, release)
        self._await_members()

    def _upgrade(self, version: int, file: str = "") -> None:
        if self.rules < version:
            absent = [f"--without={it}" for it in self.members if it not in self._serving()]
            self.network.submit("mof", "--send", file or self.signed_upgrade(version), *absent)
            self.rules = version

    @operation(co_signing_s=CO_SIGNING_S)
    def admit(self, co_signing_s: float = 0) -> None:
        """Starts and registers an exchange, and leaves its admission to the co-signers."""
        self.co_sign()
        self._upgrade(2)
        name = self.newcomers.pop(0)
        registration, admission = self.network.join(name)
        self.network.back_up(name)
        self.network.start(name)
        self.outsiders[name] = 0
        registration = registration.replace('"validator"', '"vasp"')
        self.network.submit("sbp", "PARTY_REGISTER", "--body", registration)
        self.change = Change(name, self._request("VALIDATOR_UPDATE", admission))
        wall_clock.sleep(co_signing_s)

    @operation(
        pick=PICKS, disk=st.sampled_from(("lost", "restored", "intact")), wait_s=CO_SIGNING_S
    )
    def replace_a_key(self, pick: int, disk: str, wait_s: float = 0) -> None:
        self.co_sign()
        self._upgrade(2)
        self.repair()
        name, network = _chosen(self.members, pick), self.network
        assert network.stop(name).code == 0
        if disk == "restored":
            network.restore(name)
            network.start(name)
            wall_clock.sleep(1)
            assert network.stop(name).code in (0, 2), "it refuses once a peer shows a later vote"
        if disk != "intact":
            shutil.rmtree(self.root / "net" / name / "data")
            self.outsiders[name] = 0
        body = network.run("node", f"net/{name}", "--new-key").out
        network.start(name)
        self.change = Change(name, self._request("VALIDATOR_UPDATE", body))
        wall_clock.sleep(wait_s)

    @operation()
    def co_sign(self) -> None:
        if self.change is not None:
            (name, file), self.change = self.change, None
            self.outsiders_get_no_blocks()
            self._sign(file, name)
            self.network.submit("mof", "--send", file)
            self.outsiders.pop(name, None)
            self.members += [name] * (name not in self.members)
            self.epoch += 1
            self._await_members()
            self._remove_revoked()

    @operation(pick=PICKS)
    def revoke(self, pick: int) -> None:
        """Revokes a validating exchange. Of four validators, it leaves once a fifth is admitted."""
        name = _chosen(self._exchanges(), pick)
        if self.change and self.change.validator == name:
            self.co_sign()
        if name in NEWCOMERS:
            self._license(name)
        self._set_licence(name, "SUSPENDED", "REVOKED")
        self.revoked.append(name)
        if len(self.members) == len(FOUNDERS) and self.newcomers and not self.change and pick % 3:
            self.admit()
            self.co_sign()
        else:
            self._remove_revoked()

    def _exchanges(self) -> list[str]:
        return [it for it in self.members if "exchange" in it and it not in self.revoked]

    def _license(self, name: str) -> None:
        self._set_licence(name, "NOC_GRANTED")
        for party, type_ in (("pvara", "GOAML_ATTEST"), ("secp", "SECP_INCORPORATE")):
            self.network.submit(party, type_, "--body", f'party = "{name}"')
        self._set_licence(name, "APPLIED", "LICENSED")

    def _set_licence(self, name: str, *states: str) -> None:
        for state in states:
            body = f'party = "{name}", state = "{state}"'
            self.network.submit("pvara", "LICENCE_SET", "--body", body)

    def _remove_revoked(self) -> None:
        """Waits until a revoked exchange has left, if it can, and makes a block to keep from it."""
        name = next((it for it in self.revoked if it in self.members), None)
        if name is None or len(self.members) == len(FOUNDERS):
            return
        self.payer.pay(*self._new(1, queued=False))  # a queued removal waits for a block
        self.members.remove(name)
        self.epoch += 1
        if self.impaired == name:
            self.repair()
        self.outsiders[name] = self._await_members()
        self.payer.pay(*self._new(1, queued=False))
        eventually("its health says so", lambda: "gets no blocks" in self.network.health(name))

    # Requirements

    @invariant()
    def outsiders_get_no_blocks(self) -> None:
        for name, node in self.network.nodes.items():
            assert node.process.is_alive(), f"{name} has stopped: {node.wait()}"
        for name, last in self.outsiders.items():
            assert self.network.metric(name, "height") <= last, f"{name} got blocks after {last}"

    @operation()
    def collect(self) -> None:
        self.network.collect()

    def finish(self) -> None:
        """Collects, completes all procedures, repeats all calls, and compares with the chain."""
        self.network.collect()
        self.repair()
        self.co_sign()
        self.bank.finish()
        self.payer.pay(*self._repeatable(), *self._new(1, queued=True))
        self.payer.read_balance()
        self._await_members()
        self.outsiders_get_no_blocks()
        self.payer.account.audit(self.network.export(self.members[-1]))
        for name in list(self.network.nodes):
            assert self.network.stop(name).code == 0
        self.network.collect()


def run_sequence(root: Path, number: int, length: int) -> list[str]:
    """Runs the sequence that Hypothesis draws from the seed ``number``; returns its steps."""
    steps: list[str] = []

    @seed(number)
    class Drawn(Operators):
        def __init__(self) -> None:
            super().__init__(root, steps)

        @initialize(draws=st.tuples(st.integers(), st.integers()))
        def begin(self, draws: tuple[int, int]) -> None:
            if not draws[1]:  # Hypothesis's first tries make at most one choice, and then stop
                reject()
            self.deploy(("pbft", "qbft")[number % 2], rules=1 + number % LATEST_RULES)

        def teardown(self) -> None:
            try:
                if hasattr(self, "network") and not sys.exception():
                    self.finish()
            finally:
                super().teardown()

    once = settings(
        max_examples=1,
        stateful_step_count=length + 1,
        phases=[Phase.generate],
        database=None,
        deadline=None,
        derandomize=False,
        suppress_health_check=list(HealthCheck),
    )
    run_state_machine_as_test(Drawn, settings=once)
    return steps

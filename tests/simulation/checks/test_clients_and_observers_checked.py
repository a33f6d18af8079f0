"""The checks find deliberate bugs in clients and light observers, and pass the correct code."""

import re

import pytest

from chainsim.runs.build import build
from chainsim.trace.records import Proven
from nodes import observer_round, proof_server
from nodes.client import QUEUE_FULL, Client
from nodes.client_log import ClientLog
from nodes.effects import SubmissionRefused
from nodes.observer import Observer
from nodes.observer_round import Round
from scenarios.loader import load_text

pytestmark = pytest.mark.slow

SCENARIO = """
schema = 6
name = "checked"
calendar.day = "20s"
duration = "4s"
validators = 4
observers = [{ id = "watcher", light = true, watch = ["dealer-a", "dealer-a/cash"] }]
workload = [{ kind = "transfers", arrivals = "even", rate = "10/s", start = "100ms", stop = "2s" }]
network.latency = { kind = "constant", value = "10ms" }
[consensus]
signatures = "fast"
block_interval = "50ms"
checkpoint_interval = 2
window = 4
status_interval = "300ms"
"""
CLIENTS = 'nodes = ["dealer-a", "dealer-b", "dealer-c", "dealer-d"]'
RESTART = f'[[faults]]\nkind = "crash"\n{CLIENTS}\nat = "1020ms"\nfor = "10ms"\n'


def findings(faults: str = RESTART, *overrides: str) -> str:
    result = build(load_text(SCENARIO + faults, overrides=overrides)).run()
    return "\n".join(f"{it.name}: {found.what}" for it in result.checks for found in it.findings)


def forget_open_requests(log: ClientLog, records, read=ClientLog.read) -> None:
    read(log, records)
    log.open.clear()


def forget_the_number(log: ClientLog, records, read=ClientLog.read) -> None:
    read(log, records)
    log.number = 1


def refuse(_client: Client, submit, _now_us: int) -> list[SubmissionRefused]:
    return [SubmissionRefused(submit.ticket, 0, QUEUE_FULL)]


def skip_balances(round_: Round, _answer) -> str:
    round_.wanted.clear()
    return ""


def withhold_from_a_party(block, subject: str, evidence_of=proof_server.evidence_of):
    """Unlike an account, a party has no balance that would reveal its missing receipts."""
    return () if subject == "dealer-a" else evidence_of(block, subject)


BUGS = {
    "client-history: request .*given up": (ClientLog, "read", forget_open_requests),
    "client-history: .*a request sent before": (ClientLog, "read", forget_the_number),
    "client-history: refused a transaction": (Client, "_enqueue", refuse),
    "liveness: has not verified checkpoint": (Observer, "_poll", lambda _: None),
    "liveness: verified no balance": (Round, "add_balance", skip_balances),
    "light-observers: missed the receipt": (proof_server, "evidence_of", withhold_from_a_party),
    "light-observers: blamed an honest": (observer_round, "proven_balance", lambda *_: None),
    "light-observers: stopped without reason": (Observer, "_is_too_old", lambda _: True),
}


@pytest.mark.parametrize("faults", [RESTART, RESTART + 'mode = "amnesia"'])
def test_correct_clients_and_observers_pass(faults: str) -> None:
    assert findings(faults) == ""


@pytest.mark.parametrize("expected", BUGS)
def test_a_bug_in_a_client_or_light_observer_is_reported(expected: str, monkeypatch) -> None:
    monkeypatch.setattr(*BUGS[expected])
    watch_a_party = 'observers[0].watch=["dealer-a"]'
    assert re.search(expected, findings(RESTART, watch_a_party))


def test_replica_catches_up_across_more_epochs_than_fit_into_one_proof() -> None:
    rotation = '[[faults]]\nkind = "rotate-key"\nnode = "v1"\nat = "{}ms"\n'
    late = '[[faults]]\nkind = "late-start"\nnode = "v3"\nat = "3900ms"\n'
    faults = "".join(map(rotation.format, (200, 1400, 2600))) + late
    limits = "consensus.limits.epochs_per_proof=1", "consensus.limits.blocks_kept=1"
    assert findings(faults, *limits) == ""


def test_a_gap_in_an_observers_proofs_is_reported_although_checkpoints_follow(monkeypatch) -> None:
    def finish_late(self: Observer, round_: Round, finish=Observer._finish_round) -> None:
        if round_.target.sequence >= 36:
            finish(self, round_)

    monkeypatch.setattr(Observer, "_finish_round", finish_late)
    load = 'workload[0].rate="1/s"', 'workload[0].stop="40s"', 'duration="45s"'
    assert re.search(r"not verified checkpoint 2 or a later one for 3\d\.", findings("", *load))


def test_distant_observer_verifies_balances_although_validators_prune_blocks_quickly() -> None:
    far = '[[faults]]\nkind = "link"\nat = "0s"\nto = "watcher"\nlatency = "200ms"\n'
    fast = 'workload[0].rate="20/s"', 'workload[0].stop="7s"', 'duration="9s"'
    limits = "consensus.limits.blocks_kept=1", "consensus.limits.trees_kept=4"
    simulation = build(load_text(SCENARIO + far, overrides=(*fast, *limits)))
    proven: list[Proven] = []
    simulation.recorder.subscribe(Proven, proven.append)
    simulation.run()
    assert len({it.sequence for it in proven if it.what == "balance" and it.at_us < 7e6}) >= 2

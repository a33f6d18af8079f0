"""Generates outages of any length, and measures the time from the repair to the first result.

A seed fixes the network and the kind of outage. In every second turn through the kinds, a validator
also crashes for good: the leader at the repair, or early on one whose turn may come then.
"""

from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed, Final
from consensus.types import max_faulty
from scenarios.support.rng import Stream
from tests.properties.attacks import Trial
from tests.properties.settlement_markets import Table

SECOND = 1_000_000
START_S = 2
FULL_WINDOWS = ("lost-checkpoints", "divergence")
KINDS = (*FULL_WINDOWS, "lost-commits", "veto", "crash", "partition")


def kind_of(seed: int) -> str:
    return KINDS[seed % len(KINDS)]


def outage(seed: int, protocol: str, length_s: int) -> Table:
    """The scenario file of a seed, as tables."""
    draw = Stream(seed, "repairs")
    kind, loses_leader = kind_of(seed), seed // len(KINDS) % 2
    n = draw.pick((4, 4, 4, 5, 6, 7))
    if kind == "divergence" and loses_leader:
        n = 7  # the diverged validator never votes again
    ids = [f"v{number}" for number in range(n)]
    shuffled = list(draw.sample(ids, n))
    faults = _faults(kind, shuffled, length_s)
    if loses_leader and draw.below(2):
        faults.append({"kind": "crash", "node": shuffled[-1], "at": "30s"})
    elif loses_leader:
        faults.append({"kind": "crash", "node": "primary", "at": f"{START_S + length_s}s"})
    interval = draw.between(1, 2)
    requests = 2 * interval + 2 if kind in FULL_WINDOWS else 1
    load = {"rate": "1/s", "arrivals": "even", "start": "3s", "stop": f"{3 + requests}s"}
    return {
        "schema": 6,
        "name": "generated-repairs",
        "seed": seed,
        "duration": f"{10 * length_s + 600}s",  # enough for three more doublings
        "ends_with_work": True,
        "calendar": {"day": "20s"},
        "validators": [{"id": id_} for id_ in ids],
        "network": {"latency": {"kind": "constant", "value": f"{draw.between(1, 60)}ms"}},
        "consensus": {
            "protocol": protocol,
            "signatures": "fast",
            "checkpoint_interval": interval,
            "window": 2 * interval,
            "block_max_txs": 1,  # so that a few requests fill the window
            # Retransmissions during an outage are simulated, so only slow timers are cheap.
            "request_timeout": f"{draw.between(15, 25)}s",
            "view_change_timeout": f"{draw.between(15, 30)}s",
            "status_interval": f"{draw.between(7, 12)}s",
        },
        "workload": [{"kind": "transfers"} | load],
        "expect": {"safety": "ignore"},  # a veto takes more than f validators
        "faults": faults,
    }


def _faults(kind: str, ids: list[str], length_s: int) -> list[Table]:
    """The faults that stop the ledger. They hit as few of the first ``ids`` as that takes."""
    n = len(ids)
    quorum = (n + max_faulty(n)) // 2 + 1
    hit, others = ids[: n - quorum + 1], ids[n - quorum + 1 :]
    stops: dict[str, Table] = {
        "lost-checkpoints": {"kind": "mangle", "type": "checkpoint", "drop": True},
        "divergence": {"kind": "crash", "nodes": hit[1:]},
        "lost-commits": {"kind": "mangle", "type": "commit", "drop": True},
        "veto": {"kind": "byzantine", "behaviour": "veto", "nodes": hit},
        "crash": {"kind": "crash", "nodes": hit},
        "partition": {"kind": "partition", "groups": [hit, others]},
    }
    faults = [stops[kind] | {"at": f"{START_S}s", "for": f"{length_s}s"}]
    if kind == "divergence":
        faults.append({"kind": "diverge", "node": hit[0], "at": f"{START_S}s"})
    return faults


class Repair(Trial):
    """One run of an outage, with further ``settings`` in ``[consensus]``."""

    def __init__(self, seed: int, protocol: str, length_s: int, **settings: str) -> None:
        market = outage(seed, protocol, length_s)
        market["consensus"] |= settings
        results: list[Final] = []
        blocks: list[Executed] = []

        def listen(recorder: Recorder) -> None:
            recorder.subscribe(Final, results.append)
            recorder.subscribe(Executed, blocks.append)

        super().__init__(market, listen)
        self.repaired_us = (START_S + length_s) * SECOND
        height = max((it.sequence for it in blocks if it.at_us < self.repaired_us), default=0)
        self.was_full = kind_of(seed) in FULL_WINDOWS and height >= self.scenario.consensus.window
        """Whether the window filled. An early crash may take the quorum away before that."""
        later_us = [it.at_us for it in results if it.at_us >= self.repaired_us]
        assert later_us, "no request became final after the repair"
        self.wait_s = (later_us[0] - self.repaired_us) / SECOND
        """The time from the repair to the next final request."""
        self.alarms = [check.name for check in self.summary.checks if not check.ok]

    @property
    def doubled_s(self) -> float:
        """The time after the repair that the run attributes to doubled time-outs."""
        periods = [it for it in self.summary.service.periods if it.reason.timeout_us]
        assert all(it.from_us >= self.repaired_us for it in periods)
        return sum(it.length_us for it in periods) / SECOND

"""The evidence that each Byzantine behaviour leaves, and its damage without a defence."""

from collections.abc import Callable

import msgspec

from scenarios.faults.byzantine import ALTER
from tests.cases import sized
from tests.mutants import client_and_disk, log, recovery, votes
from tests.mutants.single_checks import without
from tests.mutants.views import patient_backups, selection_believed
from tests.simulation.attacks import weakened
from tests.simulation.attacks.weakened import Patch
from tests.simulation.runs import Run


def byzantine(behaviour: str, node: str = "v0", more: str = "") -> str:
    return f'\n[[faults]]\nkind = "byzantine"\nnode = "{node}"\nbehaviour = "{behaviour}"\n{more}\n'


SILENT_PRIMARY = """
[[faults]]
kind = "byzantine"
node = "v0"
behaviour = "silent"
types = ["pre-prepare"]
at = "1200ms"
"""
"""Forces a change to view 1, with the VIEW-CHANGE of v0 among the first."""
CRASHED_PRIMARY = """
[[faults]]
kind = "crash"
node = "v0"
at = "1120ms"
for = "3s"
"""
"""Forces a change to view 1 while slots are in flight."""
ALL_DAY = """
[[workload]]
kind = "transfers"
arrivals = "even"
rate = "10/s"
start = "2400ms"
stop = "59s"
"""
"""A workload that lasts for the entire run."""
CROWD = """
[[workload]]
kind = "transfers"
arrivals = "even"
rate = "200/s"
start = "1s"
stop = "1500ms"
"""
"""A burst that puts several requests of one client into a batch."""
LATER_NEEDED = f"""
{CRASHED_PRIMARY}
{ALL_DAY.replace("59s", "12s")}
{byzantine("silent", "v3", 'at = "5s"')}
[[faults]]
kind = "crash"
node = "v5"
at = "5s"
for = "20s"
"""
"""Two of seven validators fail at 5 s, so that all others are needed."""
BRIEF = sized(('workload[0].stop="1500ms"',), ())
"""Half the usual load, for attacks that begin at once."""
IN_ORDER = ('network.latency={ kind = "constant", value = "10ms" }', "network.jitter=0")
"""Network settings under which messages arrive in sending order."""
PROVEN = {
    "conflicting-votes": ("v2", "", "conflicting-commit"),
    "equivocate": (
        "v0",
        'groups = [["v1", "v2"], ["v2", "v3"]]',
        "conflicting-pre-prepare",
    ),
    "bogus-view-change": ("v0", "", "conflicting-view-change"),
    "random-mutation": ("v0", "", "conflicting-commit"),
    "bogus-new-view": ("v1", CRASHED_PRIMARY, "bogus-new-view"),
    # It votes again when the slots that it flooded come up.
    "future-flood": ("v2", "", "conflicting-commit"),
    # Its bogus votes become evidence once its honest replica reveals its own vote.
    "wrong-digest": ("v2", CRASHED_PRIMARY, "conflicting-prepare"),
}
"""Behaviour -> (node, further scenario text, kind of evidence)."""


class Damage(msgspec.Struct, frozen=True):
    """The failure that a behaviour causes once one defence of the protocol is removed."""

    weakened: Callable[[], Patch]
    fault: str
    breaks: str
    """The check that must fail, or the error code that must appear in a receipt."""
    seed: int = 1
    besides: str = ""
    """Further faults and work, which alone do no damage."""
    n: int = 4
    settings: tuple[str, ...] = ()

    def run(self, fault: str) -> Run:
        """Run ``fault`` together with the harmless ``besides``, until the damage is done."""
        settings = (*(() if self.besides else BRIEF), *self.settings)
        if self.breaks == "liveness":
            # A stall lasts for the whole duration. After that, a run goes on only to its verdict.
            settings = ("duration=5s", *settings)
        return Run(
            self.besides + fault,
            n=self.n,
            seed=self.seed,
            settings=settings,
            until_failed=self.breaks,
        )


DAMAGE = {
    "silent": Damage(patient_backups, byzantine("silent"), "liveness"),
    "withhold": Damage(
        weakened.everybody_must_vote,
        byzantine("withhold", "v2", 'types = ["prepare", "commit", "certified-batch"]'),
        "liveness",
    ),
    "equivocate": Damage(votes.quorum_2f, byzantine("equivocate"), "agreement"),
    "equivocate, order": Damage(
        without("the order of requests isn't part of a batch's digest"),
        byzantine("equivocate", more='changes = ["order"]'),
        "agreement",
        besides=CROWD,
    ),
    "equivocate, time": Damage(
        without("the block time isn't part of a batch's digest"),
        byzantine("equivocate", more='changes = ["time"]'),
        "agreement",
    ),
    "conflicting-votes": Damage(
        votes.digest_not_compared, byzantine("conflicting-votes", "v2"), "chain-integrity"
    ),
    "stale-replay": Damage(
        weakened.no_filter_of_repeats,
        byzantine("stale-replay", "v0", "chance = 1.0"),
        "exactly-once",
    ),
    "bogus-view-change": Damage(
        weakened.proofs_unchecked,
        byzantine("bogus-view-change", "v0", "chance = 0.0"),
        "liveness",
        seed=5,
        besides=SILENT_PRIMARY,
    ),
    "bogus-new-view": Damage(
        selection_believed, byzantine("bogus-new-view", "v1"), "liveness", besides=CRASHED_PRIMARY
    ),
    "bogus-checkpoint": Damage(
        weakened.proofs_of_states_unchecked,
        byzantine("bogus-checkpoint", "v2", "chance = 1.0"),
        "liveness",
    ),
    "random-mutation": Damage(
        votes.digest_not_compared,
        byzantine("random-mutation"),
        "agreement",
        seed=4,
        settings=('workload[0].stop="2500ms"',),
    ),
    "mutate-round": Damage(
        votes.digest_not_compared,
        byzantine(
            "mutate-round", "v0", 'types = ["pre-prepare"]\nreceivers = ["v1"]\nfield = "batch"'
        ),
        "agreement",
    ),
    "future-flood": Damage(log.future_unbounded, byzantine("future-flood", "v2"), "bounded-memory"),
    "twins": Damage(votes.quorum_2f, byzantine("twins"), "agreement"),
    "wrong-field": Damage(
        without("a vote's epoch isn't checked"),
        byzantine("wrong-field", "v2", 'changes = ["commit.epoch=next"]'),
        "chain-integrity",
    ),
    "replay-proofs": Damage(
        recovery.commits_of_another_height, byzantine("replay-proofs", "v2"), "chain-integrity"
    ),
    "usurp-view": Damage(
        without("a NEW-VIEW may name VIEW-CHANGEs for another view"),
        byzantine("usurp-view", "v3", 'receivers = ["v6"]'),
        "liveness",
        besides=LATER_NEEDED,
        seed=3,
        n=7,
        settings=("duration=25s",),
    ),
    "wrong-digest": Damage(weakened.digest_believed, byzantine("wrong-digest"), "agreement"),
    "delay-proposals": Damage(
        patient_backups, byzantine("delay-proposals", more='delay = "80s"'), "liveness"
    ),
    "censor": Damage(
        weakened.one_deadline_for_all,
        byzantine("censor", more='clients = ["dealer-a"]'),
        "liveness",
        besides=ALL_DAY.replace("59s", "10s"),
        settings=("duration=10s",),
    ),
    "reorder-transactions": Damage(
        weakened.no_window,
        byzantine("reorder-transactions"),
        "E_NONCE",
        besides=CROWD,
        settings=IN_ORDER,
    ),
    "false-reply": Damage(
        client_and_disk.one_reply, byzantine("false-reply", "v2"), "client-history"
    ),
    "bad-block-time": Damage(
        weakened.time_may_fall,
        byzantine("bad-block-time", more='delay = "100ms"'),
        "chain-integrity",
    ),
    "bad-block-time, ahead": Damage(
        weakened.clock_not_asked,
        byzantine("bad-block-time", more='chance = 0.0\ndelay = "2s"'),
        "chain-integrity",
    ),
    "veto": Damage(patient_backups, byzantine("veto"), "liveness"),
    "spend-twice": Damage(votes.quorum_2f, byzantine("spend-twice"), "agreement", besides=CROWD),
    "fake-payment": Damage(
        client_and_disk.one_reply, byzantine("fake-payment", "v2"), "client-history"
    ),
    "collude": Damage(
        votes.quorum_2f,
        '\n[[faults]]\nkind = "byzantine"\nnodes = ["v0", "v2"]\nbehaviour = "collude"\n',
        "agreement",
        n=7,
    ),
}
ELSEWHERE = {
    "stall-view": (
        "each copy of a proposal restarts the time-out",
        "liveness",
        "tests/unit/protocols/external/test_stalled_views.py",
    ),
    ALTER: (
        "external protocols only: the rule for skipping rounds counts messages, not signers",
        "liveness",
        "tests/unit/protocols/external/test_altered_messages.py",
    ),
    "accomplice": (
        "more than f validators are Byzantine",
        "agreement",
        "tests/simulation/attacks/test_forensics.py",
    ),
    "bogus-state": (
        "the pieces of a fetched state aren't checked",
        "another state than the quorum's",
        "tests/unit/nodes/test_bogus_state.py",
    ),
    "false-proofs": (
        "observers don't check the proof of a balance",
        "light-observers",
        "tests/simulation/consensus/test_light_observers.py",
    ),
    "forge-payment": (
        weakened.own_key_will_do.__doc__,
        "validity",
        "tests/simulation/studies/test_attack_command.py",
    ),
    "wrong-allotment": (
        weakened.own_key_will_do.__doc__,
        "validity",
        "tests/simulation/attacks/test_byzantine_scenarios.py",
    ),
}
"""Behaviours tested in other files: (removed defence, resulting failure, file)."""

"""An account names each block where it first appears, and the verdict uses the same names."""

import json
import re
from dataclasses import dataclass, field
from hashlib import sha256

import pytest

import chainsim
from chainsim.report.wording.network.schedule import narrate_line
from chainsim.users_protocols.protocol_run.lies import Lies
from chainsim.users_protocols.protocol_run.narration import Teller
from chainsim.users_protocols.protocol_run.replay import replay_scenario_of
from chainsim.users_protocols.protocol_run.run import run_steps
from scenarios.loader import brief_toml, load_text
from tests.unit.protocols.protocol_run.bench import Recorder, Signing, act, scheduled, started


def hashed(*content):
    return sha256(repr(content).encode())


@dataclass(frozen=True)
class Block:
    round: int
    token: str
    parents: tuple = ()

    @property
    def id(self):
        return hashed(self.round, self.token, self.parents).hexdigest()


@dataclass(frozen=True)
class Sealed:
    round: int
    token: str
    parents: tuple = ()

    def __post_init__(self):
        object.__setattr__(self, "seal", hashed(self.round, self.token, self.parents).digest())

    @property
    def broken(self):
        raise ValueError


@dataclass(frozen=True)
class Stated:
    round: int
    token: str
    parents: tuple = ()
    hash: str = field(default="")


@dataclass(frozen=True)
class Batch:
    blocks: tuple


@dataclass(frozen=True)
class Offer:
    block: Block

    @property
    def id(self):
        return self.block.id


@dataclass(frozen=True)
class Vote:
    round: int
    token: str
    voter: str


def told(*scripts):
    """The sentences of a run in which n1 runs the scripts, and n2 gets all that they send."""
    with started(Recorder) as kernel:
        kernel.journal = []
        for script in scripts:
            for message in act(kernel, "n1", script):
                kernel.deliver(kernel.processes["n2"], message)
    return [narrate_line(line) for line in Teller(kernel).lines() if line.action != "token"]


def stated(round_, token, parents=()):
    return Stated(round_, token, parents, hashed(round_, token).hexdigest())


@pytest.mark.parametrize(
    ("make", "refer", "kind"),
    [
        (Block, lambda block: block.id, "Block"),
        (Block, lambda block: block.id[:6], "Block"),
        (Sealed, lambda block: block.seal, "Sealed"),
        (Sealed, lambda block: block.seal.hex()[:12], "Sealed"),
        (stated, lambda block: block.hash, "Stated"),
    ],
)
def test_a_block_is_written_once_with_the_name_that_references_use(make, refer, kind):
    def script(self):
        first = make(1, self.token)
        self.send("n2", first)
        self.send("n2", Batch((first, make(2, self.token, (refer(first),)))))

    assert told(script) == [
        f"n1 sends {kind} h1(round=1, token=A) to n2.",
        f"n1 sends Batch(blocks=[h1, {kind} h2(round=2, token=A, parents=[h1])]) to n2.",
    ]


def test_a_long_list_of_blocks_keeps_every_name():
    [text] = told(lambda self: self.send("n2", Batch(tuple(Block(n, "") for n in range(6)))))
    assert re.findall(r"Block (h\d)\(round=(\d)", text) == [(f"h{n + 1}", str(n)) for n in range(6)]


def test_a_message_that_passes_on_the_id_of_its_block_is_no_block():
    assert told(lambda self: self.send("n2", Offer(Block(1, self.token)))) == [
        "n1 sends Offer(block=Block h1(round=1, token=A)) to n2."
    ]


def test_blocks_that_were_only_stored_or_kept_are_explained_where_they_are_named():
    def script(self):
        self.genesis = Block(0, "")
        stored = Block(1, self.token, (self.genesis.id,))
        self.store(stored)
        self.send("n2", Block(2, "", (stored.id,)))

    assert told(script) == [
        (
            "n1 sends Block h1(round=2, token='', parents=[h2]) to n2. This refers to "
            "Block h2(round=1, token=A, parents=[h3]); Block h3(round=0, token='')."
        )
    ]


def test_a_block_that_is_itself_passed_to_decide_has_one_name():
    def script(self):
        self.send("n2", Vote(1, self.token, "n1"))
        self.decide(1, self.token, block=Vote(1, self.token, "n1"))

    assert told(script) == [
        "n1 sends Vote h1(round=1, token=A, voter=n1) to n2.",
        "n1 decides A as block h1 at index 1.",
    ]


class Hasty(Recorder):
    def on_submit(self, token):
        self.set_timer("go", 1)
        self.block = Block(1, token)

    def on_timer(self, name):
        self.send(self.others, self.block)
        self.decide(1, self.block.token, block=self.block.id[:8])


@pytest.mark.slow
def test_the_verdict_has_the_names_of_the_account_which_shows_blocks_that_reached_nobody():
    steps = """
        { kind = "submit", node = "n1", token = 1 }, { kind = "submit", node = "n2", token = 2 },
        { kind = "timer", node = "n1", name = "go" }, { kind = "timer", node = "n2", name = "go" },
    """
    summary = chainsim.run(scheduled(f"{__name__}:Hasty", steps)).summary
    lines = list(map(narrate_line, summary.schedule.account))
    assert lines[0] == "n1 gets A; n2 gets B."
    assert "n2 sends Block h2(round=1, token=B), but n1, n3, n4 miss it." in lines[-2]
    assert summary.first_violation.meaning == (
        "decided B as block h2 at index 1, but n1 had decided A as block h1: a fork"
    )


class Voter(Signing):
    def on_submit(self, token):
        self.send(self.others, Vote(1, token, self.id))


@pytest.mark.parametrize(("round_", "ending"), [(1, ""), (2, " In it, round was 1, and is now 2.")])
def test_a_lie_on_another_nodes_message_survives_toml_and_is_told_as_a_copy(round_, ending):
    with started(Voter, ("n1",)) as kernel:
        liar, lies = kernel.processes["n1"], Lies(kernel)
        [vote] = act(kernel, "n2", None)
        kernel.deliver(liar, vote)
        content = json.loads(lies.in_own_name(liar, vote).data) | {"round": round_}
        kernel.deliver(kernel.processes["n3"], lies.tell_content(liar, vote, json.dumps(content)))
    saved = load_text(brief_toml(replay_scenario_of(kernel)))
    assert saved.schedule == replay_scenario_of(kernel).schedule
    finished = run_steps(saved, recovers=False, keeps_journal=True)
    last = Teller(finished.kernel).lines()[-1]
    assert (last.round, narrate_line(last)) == (
        round_,
        f"n1 lies, and sends Vote(token=A) to n3. It is modelled on n2's Vote of round 1.{ending}",
    )

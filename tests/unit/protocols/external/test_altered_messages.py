"""``alter-messages``: a Byzantine instance falsifies only the fields that it declared."""

import json
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from chainsim.explore.generate.model import model_of
from chainsim.explore.sweep.outcome import Outcome, run_scenario
from chainsim.explore.sweep.strategies import drawn
from chainsim.trace.records import MessageMoved
from chainsim.users_protocols.external import commands
from chainsim.users_protocols.external.session import Session
from chainsim.users_protocols.timeline import view
from chainsim.users_protocols.timeline.collector import Collector
from consensus.declaring.external import Packet
from nodes.byzantine import Options
from nodes.byzantine.forging.alteration_plan import Plan
from scenarios.errors import ScenarioErrors
from scenarios.loader import load, load_text
from scenarios.support.rng import Stream
from tests.mutants.published import BUGS
from tests.unit.protocols.external.altered_example import SCENARIO, example

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def _no_permission() -> Iterator[None]:
    yield
    commands.revoke()


def run(protocol: str, fields: str, seed: int = 1) -> tuple[Outcome, list[Packet]]:
    moved: list[MessageMoved] = []
    outcome = run_scenario(
        load_text(SCENARIO + fields, overrides=[protocol], seed=seed),
        listen=lambda recorder: recorder.subscribe(MessageMoved, moved.append),
    )
    sent = (it.message for it in moved if it.what == "sent")
    return outcome, [it for it in sent if isinstance(it, Packet)]


def votes(packets: list[Packet], sender: str, kind: str, to: str) -> list[list[Any]]:
    chosen = (it for it in packets if (it.sender, it.KIND, it.to) == (sender, kind, to))
    return [json.loads(it.data)["signed"][0] for it in chosen]


def test_configured_change_alters_one_field_of_one_packet_type_for_chosen_receivers(
    tmp_path: Path,
) -> None:
    fields = 'node = "n4"\nreceivers = ["n2"]\ntypes = ["packet:prevote"]\nchanges = ["round=next"]'
    _, packets = run(example(tmp_path), fields)
    true = votes(packets, "n4", "prevote", "n3")
    assert len(true) == 3
    assert votes(packets, "n4", "prevote", "n2") == [[h, r + 1, *rest] for h, r, *rest in true]
    assert votes(packets, "n4", "precommit", "n2") == votes(packets, "n4", "precommit", "n3")


def test_leader_that_alters_its_proposal_also_votes_for_it(tmp_path: Path) -> None:
    fields = 'node = "n1"\ntypes = ["packet:propose"]\nchanges = ["value=another"]'
    _, packets = run(example(tmp_path), fields)
    proposed, voted = (
        [vote[4] for vote in votes(packets, "n1", kind, "n2")] for kind in ("propose", "prevote")
    )
    assert proposed[0] == proposed[1] == voted[1]


def test_random_changes_never_forge_the_vote_of_another_validator(tmp_path: Path) -> None:
    protocol, falsified = example(tmp_path), 0
    for seed in range(4):
        outcome, packets = run(protocol, 'node = "n1"', seed)
        assert not outcome.found
        signed = [(it, tuple(vote)) for it in packets for vote in json.loads(it.data)["signed"]]
        cast = {vote for it, vote in signed if it.mutable and it.sender == vote[3]}
        assert {vote for _, vote in signed if vote[3] != "n1"} <= cast
        falsified += len({vote for _, vote in signed} - cast)
    assert falsified > 4


def test_random_changes_propose_a_valid_token_that_no_node_was_given(
    tmp_path: Path, monkeypatch
) -> None:
    def proposes_rival(seed: int) -> bool:
        outcome, packets = run(example(tmp_path), 'node = "n1"', seed)
        assert not outcome.found
        proposed = {
            str(vote[4]).partition(":")[2] for vote in votes(packets, "n1", "propose", "n2")
        }
        return bool(proposed & rivals)

    rivals, rivals_in = set(), Session.rivals_in

    def observed(session: Session, packet: Packet) -> dict[str, str]:
        rivals.update((found := rivals_in(session, packet)).values())
        return found

    monkeypatch.setattr(Session, "rivals_in", observed)
    assert any(map(proposes_rival, range(12)))


def test_a_protocol_that_sees_only_tokens_is_not_blamed_for_a_fast_clock(tmp_path: Path) -> None:
    fault = 'faults=[{kind="skew",node="n1",by="1m",at="0s",for="1s"}]'
    assert not run_scenario(load_text(SCENARIO, overrides=[example(tmp_path), fault])).found


def test_attacker_can_only_replay_packets_if_the_protocol_declares_no_mutable_fields(
    tmp_path: Path,
) -> None:
    protocol = example(tmp_path, (", mutable=MUTABLE", ""), ('{"commits": ["signed"]}', "{}"))
    _, packets = run(protocol, 'node = "n4"\nreceivers = ["n2"]\nchanges = ["replay"]')
    true, heard = (
        [it.data for it in packets if (it.sender, it.to) == ("n4", to)] for to in ("n3", "n2")
    )
    assert len(heard) == 2 * len(true)
    assert set(heard) == set(true)


def test_echo_attack_repeats_each_vote_of_a_peer_under_the_attackers_name(tmp_path: Path) -> None:
    fields = 'node = "n4"\nreceivers = ["n2"]\ntypes = ["packet:precommit"]\nchanges = ["echo"]'
    _, packets = run(example(tmp_path), fields)
    last = votes(packets, "n4", "precommit", "n3")[-1]
    assert last[3] == "n4"
    assert votes(packets, "n4", "precommit", "n2").count(last) == 1 + 3


def test_far_round_attack_affects_only_a_protocol_that_lets_one_signer_skip_rounds(
    tmp_path: Path,
) -> None:
    [bug] = (it for it in BUGS if it.name == "round-skip-counts-messages")
    fields = 'node = "n4"\nchanges = ["round=far"]\nreceivers = ["n1", "n2"]'
    fields += '\n[[faults]]\nkind = "link"\nfrom = "n3"\nlatency = "50ms"\nat = "0s"\nfor = "1s"'
    for edits, jumps in (((), False), (bug.tendermint, True)):
        _, packets = run(example(tmp_path, *edits), fields)
        assert any(it.sender == "n2" and it.view > 900 for it in packets) == jumps


def test_declaring_a_mutable_field_that_the_packet_lacks_is_reported_as_misuse(
    tmp_path: Path,
) -> None:
    outcome, _ = run(example(tmp_path, ('("signed", 0, place)', '("vote", place)')), 'node = "n4"')
    assert (outcome.worst.check, outcome.worst.category) == ("child-failure", "misuse")
    assert "valid_round" in outcome.worst.detail


def with_range(low: int, high: int) -> tuple[str, str]:
    return '"links": "datagram"', f'"links": "datagram", "ranges": {{"round": [{low}, {high}]}}'


@pytest.mark.parametrize(
    ("change", "undeclared", "declared"),
    [("min", -1, -7), ("max", 2**31 - 1, 99), ("previous", 0, -1), ("far", 1003, 99)],
)
def test_changed_number_reaches_the_ends_of_its_range_and_stays_within_it(
    tmp_path: Path, change: str, undeclared: int, declared: int
) -> None:
    for edits, expected in (((), undeclared), ((with_range(-7, 99),), declared)):
        outcome, packets = run(example(tmp_path, *edits), f'node="n4"\nchanges=["round={change}"]')
        assert not outcome.found
        assert {vote[1] for vote in votes(packets, "n4", "prevote", "n2")} == {expected}


@pytest.mark.parametrize("has_range", [False, True])
def test_ends_are_drawn_only_for_a_declared_range(has_range: bool) -> None:
    attacker: Any = SimpleNamespace(
        id="n1",
        peers=(),
        next_turn=lambda view: view,
        options=Options(),
        draws=Stream(1, "plans"),
    )
    plans = (Plan(attacker, ["round"], 0) for _ in range(50))
    operations = {plan.operation("round", 0, has_range=has_range) for plan in plans}
    assert operations & {"min", "max"} == ({"min", "max"} if has_range else set())


def test_empty_range_is_refused_in_the_handshake(tmp_path: Path) -> None:
    with pytest.raises(commands.Refused, match=r'"round" is empty; write \[0, 9\]'):
        example(tmp_path, with_range(9, 0))


def test_unknown_change_is_refused_with_the_nearest_one(tmp_path: Path) -> None:
    with pytest.raises(ScenarioErrors, match="round=next"):
        run(example(tmp_path), 'node = "n4"\nchanges = ["round=nxt"]')


def test_byzzfuzz_alters_messages_of_an_external_protocol(tmp_path: Path) -> None:
    base = load("explore-protocol", overrides=[example(tmp_path)])
    faults = [it for n in range(10) for it in drawn(base, "byzzfuzz", model_of(base), n).faults]
    assert {"alter-messages", "stage"} <= {getattr(it, "behaviour", it.kind) for it in faults}


def test_false_certificate_breaks_a_claim_and_is_marked_where_it_arrives(tmp_path: Path) -> None:
    counts_copies = ("{})[it.signer] = it", "{})[it.signer + '+' * n] = it")
    numbered = (
        "it in map(Signed._make, messages)",
        "n, it in enumerate(map(Signed._make, messages))",
    )
    fields = 'node = "n4"\nchanges = ["commits=own-repeated"]\n[[faults]]\nkind = "link"\n'
    fields += 'from = ["n1", "n2"]\nto = "n3"\nlatency = "900ms"\nat = "0s"\nfor = "1s"'
    assert not run(example(tmp_path), fields)[0].found
    scenario = load_text(SCENARIO + fields, overrides=[example(tmp_path, counts_copies, numbered)])
    collector = Collector()
    assert "n4 is listed" in run_scenario(scenario, listen=collector.listen).worst.detail
    steps = collector.timeline.steps
    text = " ".join(view.View(steps, [], 999, view.FILTERED).lines(steps))
    assert "receive commits from n4 (altered)" in text
    assert "(backed, signers n4, n4, n4" in text

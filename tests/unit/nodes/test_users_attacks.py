"""The behaviour that carries out a user's ``Attack``, one event at a time."""

import msgspec
import pytest

from chainsim import Attack
from consensus.declaring.external import Packet
from consensus.effects import Broadcast, Send
from consensus.events import Boot, Receive
from consensus.messages import Commit, Prepare
from consensus.types import Committee, Member
from nodes.byzantine import Attacker, Options
from nodes.byzantine.users import UsersBehaviour
from scenarios.support.keys import Keys
from scenarios.support.rng import Stream
from tests.own_attacks import Late, Mute

KEYS = Keys(1, "fast")
CHAIN = b"c" * 32
COMMIT = Commit(CHAIN, 0, "v0", 0, 1, b"d" * 32)
PREPARE = Prepare(CHAIN, 0, "v0", 0, 1, b"d" * 32)


def behaviour_of(kind: type[Attack], **options) -> UsersBehaviour:
    members = tuple(Member(id_, KEYS.validator(id_).public_key) for id_ in ("v0", "v1", "v2", "v3"))
    attacker = Attacker(
        id="v0",
        chain=CHAIN,
        committee=Committee(0, members),
        signer=KEYS.validator("v0"),
        draws=Stream(1, "attack"),
        options=Options(**options),
    )
    return UsersBehaviour(attacker, kind)


def test_an_attack_gets_only_the_types_and_receivers_of_its_fault():
    behaviour = behaviour_of(Mute, types=("commit",), receivers=("v1",))
    done = behaviour.outbound(0, [Send("v1", PREPARE), Broadcast(("v1", "v2"), COMMIT)])
    assert done == [Send("v1", PREPARE), Send("v2", COMMIT)]


def test_delayed_messages_leave_in_order_when_they_are_due():
    behaviour = behaviour_of(Late)
    sends = [Send("v1", PREPARE), Send("v1", COMMIT)]
    behaviour.inbound(Boot(50))
    assert behaviour.outbound(50, sends) == [behaviour.alarm(300_000)]
    assert behaviour.woken(300_049) == [behaviour.alarm(1)]
    assert behaviour.woken(300_050) == sends


def test_a_crash_loses_delayed_messages():
    behaviour = behaviour_of(Late)
    behaviour.outbound(0, [Send("v1", COMMIT)])
    behaviour.inbound(Boot(400_000))
    assert behaviour.outbound(400_000, []) == []


def test_an_attack_can_answer_a_message_and_signs_only_with_its_own_key():
    class Impostor(Attack):
        def __init__(self):
            self.victim = self.peers[-1]

        def on_receive(self, message):
            self.send(self.leader(1), self.sign(message, sender=self.victim, view=self.now_us))

    behaviour = behaviour_of(Impostor)
    event = Receive(7, COMMIT)
    assert behaviour.inbound(event) == (event,)
    (send,) = behaviour.outbound(7, [])
    assert (send.to, send.message.sender, send.message.view) == ("v1", "v3", 7)
    assert send.message.signature == KEYS.validator("v0").sign(send.message.signing_bytes)


def test_chance_follows_the_seed_and_the_probability():
    class Lossy(Attack):
        def on_send(self, to, message):
            if self.chance(0.25):
                self.send(to, message)

    first, second = (behaviour_of(Lossy).outbound(0, [Send("v1", COMMIT)] * 400) for _ in range(2))
    assert 70 < len(first) == len(second) < 130


@pytest.mark.parametrize(
    ("mistake", "says"),
    [
        (lambda attack: attack.send("v9", COMMIT), 'v0 knows no node "v9"'),
        (lambda attack: attack.send(attack.peers, COMMIT), "the name of one node"),
        (lambda attack: attack.send("v1", COMMIT, delay_us=0.5), "must be an integer"),
        (lambda attack: attack.sign(COMMIT, view="1"), "Expected `int`"),
        (lambda attack: attack.sign(Packet(CHAIN, 0, "v0", "v1", 0, 0, b"1")), "alter-messages"),
        (lambda attack: attack.chance(30), "from 0 to 1"),
        (lambda attack: [COMMIT], "must not return"),
    ],
)
def test_a_mistake_raises_at_once(mistake, says):
    class Mistaken(Attack):
        def on_send(self, to, message):
            return mistake(self)

    with pytest.raises((TypeError, ValueError, msgspec.ValidationError), match=says):
        behaviour_of(Mistaken).outbound(0, [Send("v1", COMMIT)])

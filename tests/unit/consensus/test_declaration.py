"""Storage, wire format, clients and faults all follow a protocol's declaration."""

import msgspec
import pytest

from chainsim.examples.one_leader import Assent, Assents, Offer, OneLeader, Settled
from chainsim.testing import cluster
from chainsim.testing.errors import WrongUse
from chainsim.trace.records import Signed
from consensus.declaration import Declaration
from consensus.declaring.external import name_of
from consensus.declaring.lookup import find_protocol
from consensus.encoding import encode
from consensus.errors import ConfigurationError
from consensus.messages import NULL_BATCH, Batch, CertifiedBatch, Commit, Message, read

HEAD = (b"chain", 0, "r0")
PROOF = Assents(0, 0, 7, b"digest", (Assent(*HEAD, 0, 7, b"digest", b"signature"),))


class Backwards(OneLeader):
    """The last validator leads."""

    DECLARATION = msgspec.structs.replace(
        OneLeader.DECLARATION,
        leader=lambda committee, _view, _last: committee.ids[-1],
        contacts=lambda committee, _view: committee.ids[-2:],
    )


def test_blocks_with_custom_certificates_survive_a_restart() -> None:
    c = cluster(n=4, protocol=OneLeader)
    for word in ("a", "b"):
        c.submit(word)
        c.run_for("500ms")
    c.restart("r3")
    c.run_for("500ms")
    assert c.history("r3") == ("a", "b")
    assert not [record for record in c.records if "damaged" in getattr(record, "cause", "")]


@pytest.mark.parametrize(
    "message",
    [
        Offer(*HEAD, 0, 7, b"digest", b"signature", NULL_BATCH),
        Assent(*HEAD, 0, 7, b"digest"),
        Settled(*HEAD, PROOF, NULL_BATCH),
        CertifiedBatch(*HEAD, 7, NULL_BATCH, PROOF),
    ],
)
def test_custom_decoder_round_trips_declared_messages_and_rejects_others(message: Message) -> None:
    assert read(encode(message), OneLeader.DECLARATION.decoder) == message
    with pytest.raises(msgspec.DecodeError):
        read(encode(Commit(*HEAD, 0, 7, b"digest")), OneLeader.DECLARATION.decoder)


def test_two_messages_with_one_tag_are_refused() -> None:
    with pytest.raises(TypeError, match="unique `tag` values"):
        _ = Declaration(proposal=Offer, votes=(Assent, Assent2)).decoder


class Assent2(Assent, frozen=True, dict=True, tag="assent"):
    """Another message under the same tag."""


def test_cluster_and_clients_use_the_declared_leader_and_contacts() -> None:
    c = cluster(n=4, protocol=Backwards)
    c.run_for("1ms")
    assert c.primary == "r3"
    c.submit("a")
    c.run_for("1ms")
    assert c.sent["request"] == 2


def test_batch_digest_covers_the_proposer_if_it_is_set() -> None:
    digests = {Batch(5, (), name).digest for name in ("", "r0", "r1")}
    assert len(digests) == 3
    assert b"proposer" not in encode(Batch(5, ()))


def test_faults_accept_only_the_protocols_own_messages_and_milestones() -> None:
    c = cluster(n=4, protocol=OneLeader)
    lost = c.drop("settled", to="r3")
    c.fault("crash", node="r2", when={"event": "assented", "node": "r2", "sequence": 2})
    c.submit("a")
    c.run_for("500ms")
    lost.heal()
    assert (c.heights["r2"], c.heights["r3"]) == (1, 0)
    c.submit("b")
    c.run_for("500ms")
    assert "r2" not in c.heights
    with pytest.raises(WrongUse, match=r'no message has the type "pre-prepare"; one of .*, offer'):
        c.drop("pre-prepare")
    with pytest.raises(WrongUse, match='got "asented"; did you mean "assented"'):
        c.fault("crash", node="r2", when={"event": "asented"})


def test_byzantine_behaviours_use_declared_messages_or_are_refused() -> None:
    c = cluster(n=4, protocol=OneLeader)
    c.byzantine("r0", "equivocate")
    c.submit("a", "b")
    c.run_for("1s")
    digests = {r.digest for r in c.records if isinstance(r, Signed) and r.type == "offer"}
    assert len(digests) == 2, "two groups, two offers"
    c.check("safety")
    with pytest.raises(WrongUse, match="bogus-new-view needs new-view, which this protocol lacks"):
        c.byzantine("r1", "bogus-new-view")


def test_protocol_declaration_translates_pbft_terms_in_text_and_drops_rule_numbers() -> None:
    text = "2 Views have a primary (PBFT rule 7), overviews (of view 1) don't"
    assert Declaration().say(text) == text
    own = Declaration(words={"view": "round", "primary": "proposer"})
    assert own.say(text) == "2 Rounds have a proposer, overviews (of round 1) don't"


def test_external_protocol_has_no_replica_outside_a_simulation() -> None:
    with pytest.raises(ConfigurationError, match="runs only in a simulation"):
        find_protocol(name_of("./node", "crash", "ordered", 0))

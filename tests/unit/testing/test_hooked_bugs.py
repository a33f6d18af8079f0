"""The checks catch bugs in accepting a proposal, entering an epoch and booting, which users write
with hooks. Replicas with unchanged hooks pass in the same situations."""

from functools import partial

import pytest
from msgspec.structs import replace

import chainsim
from chainsim.testing import CheckFailed, cluster
from consensus.messages import Proposal
from consensus.pbft.replica import Replica as Pbft
from consensus.qbft.replica import Replica as Qbft
from tests.mutants import hooked

pytestmark = pytest.mark.slow

BASES = {"pbft": Pbft, "qbft": Qbft}


class Unchanged:
    def accepts_proposal(self, proposal, flaw):
        return super().accepts_proposal(proposal, flaw)

    def before_entering_epoch(self, old, new, path):
        return replace(super().before_entering_epoch(old, new, path))

    def restores_record(self, kind, record):
        return super().restores_record(kind, record)


def variant(mixin, protocol):
    """A replica with the mixin's hooks. It is put in this module, for a cluster to import."""
    name, base = f"{mixin.__name__}_{protocol}", BASES[protocol]
    members = {"__module__": __name__, "DECLARATION": base.DECLARATION}
    return globals().setdefault(name, type(name, (mixin, base), members))


# Attacks


class Forging(chainsim.Attack):
    """A leader that sends the proposals from ``forge`` in place of its own."""

    def on_send(self, to, message):
        for sent in self.forge(message) if isinstance(message, Proposal) else [message]:
            self.send(to, sent)

    def with_block(self, proposal, **changes):
        batch = replace(proposal.batch, **changes)
        return self.sign(proposal, sender=self.id, batch=batch, digest=batch.digest)


class ProposesTwice(Forging):
    def forge(self, proposal):
        return [proposal, self.with_block(proposal, time_us=proposal.batch.time_us + 1)]


class SwapsBlock(Forging):
    def forge(self, proposal):
        return [replace(proposal, batch=replace(proposal.batch, time_us=1))]


class OverfillsBlock(Forging):
    def forge(self, proposal):
        return [self.with_block(proposal, requests=5 * proposal.batch.requests)]


class SignsWrongly(Forging):
    def forge(self, proposal):
        return [replace(proposal, signature=proposal.signature[::-1])]


class DatesAhead(Forging):
    def forge(self, proposal):
        return [self.with_block(proposal, time_us=proposal.batch.time_us + 3_600_000_000)]


class DatesBack(Forging):
    def forge(self, proposal):
        return [self.with_block(proposal, time_us=0)]


class ForgesRequest(Forging):
    def forge(self, proposal):
        forged = replace(proposal.batch.requests[0], number=7)
        return [self.with_block(proposal, requests=(forged,))]


class Usurps(Forging):
    """A backup that passes the leader's block off as its own."""

    def on_receive(self, message):
        if isinstance(message, Proposal) and message.batch is not None:
            own = self.with_block(message, proposer=message.batch.proposer and self.id)
            for peer in self.peers:
                self.send(peer, own)

    def forge(self, proposal):
        return [proposal]


# Situations


def enter_epoch(c, nodes):
    c.run_until(lambda c: all(c.replica(node).committee.epoch == 1 for node in nodes))


def attacked_by(attack, protocol):
    c = cluster(protocol=protocol)
    c.byzantine("r0", attack)
    c.submit("a")
    c.run_for("1s")
    return c


def under_strict_block_times(protocol):
    c = cluster(protocol=protocol, settings={"consensus.qbft.max_clock_lead": "1s"})
    c.byzantine("r1", DatesBack)  # the proposer of the second block
    for label in "ab":
        c.submit(label)
        c.run_for("1s")
    return c


def with_a_usurper(protocol):
    c = cluster(protocol=protocol)
    c.byzantine("r1", Usurps)
    c.delay("pre-prepare", by="100ms", from_="r0", to=["r2", "r3"])
    c.submit("a")
    c.run_for("1s")
    return c


def with_a_raised_limit(protocol):
    c = cluster(protocol=protocol, settings={"consensus.block_max_txs": 1})
    assert c.party("r0").configure(block_max_txs=4).ok
    c.settle()
    c.submit(*"abcdefgh")
    c.run_for("3s")
    return c


def with_a_crash_after_an_expulsion(protocol):
    c = cluster(5, protocol=protocol)
    assert c.party("r0").expel("r4").ok
    enter_epoch(c, c.nodes[:4])
    c.crash("r3")
    c.submit("a")
    c.run_for("3s")
    return c


def with_a_new_epoch_after_view_1(protocol):
    c = cluster(protocol=protocol)
    c.change_view()
    assert c.party("r0").configure(block_max_txs=2).ok
    enter_epoch(c, c.nodes)
    c.submit("a")
    c.run_for("1s")
    return c


def with_a_restart_in_a_new_epoch(protocol):
    c = cluster(protocol=protocol)
    assert c.party("r0").configure(block_max_txs=8).ok
    c.settle()
    c.restart("r2")
    c.run_for("1s")
    return c


def with_an_epoch_missed(protocol):
    c = cluster(protocol=protocol)
    with c.isolate("r3"):
        assert c.party("r0").configure(block_max_txs=1).ok
        enter_epoch(c, c.nodes[:3])
        c.submit(*"abcdefghijklmnop")
        c.run_until(lambda c: len(c.final) >= 16)
    c.run_until("state-transferred", node="r3")
    c.run_for("1s")
    return c


def with_a_restart_while_dropping(dropped, protocol):
    c = cluster(protocol=protocol)
    with c.drop(dropped):
        c.submit("a")
        c.run_for("200ms")
        c.restart("r2", downtime="10ms")
        c.run_for("50ms")
    return c


def with_a_restart_in_a_view_change(protocol):
    c = cluster(protocol=protocol)
    c.change_view("r2")
    c.run_for("50ms")
    c.restart("r2", downtime="10ms")
    c.run_for("50ms")
    c.submit("a")
    return c


TWO_VOTES = "one-signed-digest"
INTEGRITY = "chain-integrity"
LIVENESS = "liveness"
SPECIFICATION = "specification"
PROPOSALS = "valid-proposals"
BUGS = [
    # (bug, situation, a check that fails under PBFT, and under QBFT; None if it is no bug there)
    (hooked.AcceptsSecondProposal, partial(attacked_by, ProposesTwice), TWO_VOTES, TWO_VOTES),
    (hooked.AcceptsAnyLeader, with_a_usurper, SPECIFICATION, PROPOSALS),
    (hooked.AcceptsAnyBlock, partial(attacked_by, SwapsBlock), "agreement", "agreement"),
    (hooked.AcceptsLargeBlocks, partial(attacked_by, OverfillsBlock), SPECIFICATION, PROPOSALS),
    (hooked.AcceptsAnySignature, partial(attacked_by, SignsWrongly), SPECIFICATION, PROPOSALS),
    (hooked.AcceptsFutureTime, partial(attacked_by, DatesAhead), INTEGRITY, INTEGRITY),
    (hooked.AcceptsOldTime, under_strict_block_times, None, PROPOSALS),
    (hooked.AcceptsForgedRequests, partial(attacked_by, ForgesRequest), "validity", "validity"),
    (hooked.BackupKeepsBlockLimit, with_a_raised_limit, LIVENESS, "no-needless-view-change"),
    (hooked.KeepsMembers, with_a_crash_after_an_expulsion, LIVENESS, PROPOSALS),
    (hooked.KeepsQuorum, with_a_crash_after_an_expulsion, LIVENESS, LIVENESS),
    (hooked.KeepsView, with_a_new_epoch_after_view_1, SPECIFICATION, None),
    (hooked.LosesSettingsAtBoot, with_a_restart_in_a_new_epoch, LIVENESS, LIVENESS),
    (hooked.LosesSettingsInTransfer, with_an_epoch_missed, LIVENESS, LIVENESS),
    (hooked.ForgetsVotes, partial(with_a_restart_while_dropping, "prepare"), TWO_VOTES, TWO_VOTES),
    (hooked.ForgetsLock, partial(with_a_restart_while_dropping, "commit"), TWO_VOTES, TWO_VOTES),
    (hooked.ForgetsView, with_a_restart_in_a_view_change, TWO_VOTES, TWO_VOTES),
]
CASES = [
    pytest.param(bug, situation, protocol, check, id=f"{bug.__name__}-{protocol}")
    for bug, situation, *checks in BUGS
    for protocol, check in zip(BASES, checks, strict=True)
    if check is not None
]


@pytest.mark.parametrize(("bug", "situation", "protocol", "check"), CASES)
def test_a_check_catches_the_bug_and_unchanged_hooks_pass(bug, situation, protocol, check):
    situation(variant(Unchanged, protocol)).check()
    c = situation(variant(bug, protocol))
    with pytest.raises(CheckFailed):
        c.check(check)


@pytest.mark.parametrize("protocol", BASES)
def test_unchanged_hooks_give_the_shipped_digest(protocol):
    c = with_a_restart_in_a_new_epoch(variant(Unchanged, protocol))
    assert c.digest == with_a_restart_in_a_new_epoch(protocol).digest


@pytest.mark.parametrize("protocol", BASES)
def test_an_epoch_begins_in_the_view_that_the_hook_returns(protocol):
    class BeginsInView2:
        def before_entering_epoch(self, old, new, path):
            return replace(new, view=2)

    c = cluster(protocol=variant(BeginsInView2, protocol))
    assert c.party("r0").configure(block_max_txs=2).ok
    enter_epoch(c, c.nodes)
    assert set(c.views.values()) == {2}


def test_an_epoch_hook_that_returns_nothing_is_an_error():
    class ReturnsNothing:
        def before_entering_epoch(self, old, new, path):
            pass

    with pytest.raises(TypeError, match="before_entering_epoch must return an Epoch"):
        with_a_restart_in_a_new_epoch(variant(ReturnsNothing, "pbft"))

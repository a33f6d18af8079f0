"""A bug in the ``Committee`` that replicas and checks both use must not blind the checks."""

import pytest

import consensus.types
from chainsim.testing import CheckFailed, cluster
from consensus.types import Committee

LISTED = {"consensus.leaders": ["r2", "r1"]}
PROTOCOLS = pytest.mark.parametrize("protocol", ["pbft", "qbft"])


def pay_and_check(c):
    for label in "abcd":
        c.submit(label)
        c.settle()
    with pytest.raises(CheckFailed):
        c.check("safety")
    return {finding.category for check in c.result().checks for finding in check.findings}


def is_about_the_leader(categories):
    return bool(categories & {"rule 3", "unjustified-proposal"})


@PROTOCOLS
def test_a_later_committee_that_loses_the_list_of_leaders_is_found(protocol, monkeypatch):
    def successor(self, epoch, members, settings):
        return Committee(epoch, members, self.fault_bound)

    monkeypatch.setattr(Committee, "successor", successor)
    c = cluster(5, protocol=protocol, settings=LISTED)
    assert c.party("r1").expel("r4").ok
    assert is_about_the_leader(pay_and_check(c))


@PROTOCOLS
@pytest.mark.parametrize("misread", [sorted, lambda ids: ("r0", *ids)], ids=["order", "extra"])
def test_a_committee_that_misreads_the_list_of_leaders_is_found(protocol, misread, monkeypatch):
    create = Committee.__init__

    def create_wrongly(self, epoch, members, bound="byzantine", listed=(), *others):
        create(self, epoch, members, bound, misread(listed), *others)

    monkeypatch.setattr(Committee, "__init__", create_wrongly)
    assert is_about_the_leader(pay_and_check(cluster(protocol=protocol, settings=LISTED)))


@PROTOCOLS
def test_a_quorum_that_is_too_small_is_found_without_a_fork(protocol, monkeypatch):
    monkeypatch.setattr(consensus.types, "safe_quorum_size", lambda n, *_: 2 * ((n - 1) // 3) + 1)
    c = cluster(6, protocol=protocol)
    c.crash("r3", "r4", "r5")
    assert pay_and_check(c) & {"rule 4", "no-quorum"}

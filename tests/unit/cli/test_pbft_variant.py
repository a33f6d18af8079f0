"""A subclass of PBFT's replica gets true findings, and is told which checks it lacks."""

import pytest
from msgspec.structs import replace

from chainsim.runs.users_code.lost_checks import lost_checks_note
from chainsim.testing import cluster
from consensus.pbft.replica import Replica
from consensus.qbft.replica import Replica as QbftReplica
from consensus.records import PreparedRecord

REMEDY = "add DECLARATION = Replica.DECLARATION"


class SkipsCertificates(Replica):
    def boot(self, event):
        rest = tuple(record for record in event.log if not isinstance(record, PreparedRecord))
        super().boot(replace(event, log=rest))


class Declared(SkipsCertificates):
    DECLARATION = Replica.DECLARATION


class QbftVariant(QbftReplica):
    pass


def failure_after_restart(protocol):
    def restart_while_prepared():
        c = cluster(n=4, protocol=protocol)
        c.drop("commit")
        c.submit("a payment")
        c.run_for("100ms")
        c.drop("prepare")
        c.restart("r2")
        c.run_for("10s")
        c.check()

    with pytest.raises(AssertionError) as failure:
        restart_while_prepared()
    return str(failure.value)


@pytest.mark.slow
def test_certificate_that_the_boot_drops_is_not_blamed_on_the_disk():
    failure = failure_after_restart(SkipsCertificates)
    assert "says that nothing was prepared there (PBFT rule 13)" in failure
    assert "disk" not in failure


@pytest.mark.slow
def test_repeated_declaration_restores_the_check_of_the_state_after_a_restart():
    assert "a restart lost the block that it had prepared" in failure_after_restart(Declared)


@pytest.mark.slow
@pytest.mark.parametrize(("options", "code"), [((), 0), (("--spec",), 2)])
def test_run_of_a_subclass_names_the_missing_checks_and_the_remedy(chainsim, options, code):
    protocol = f"consensus.protocol={__name__}:SkipsCertificates"
    done = chainsim("run", "quick", "--set", protocol, *options)
    assert done.returncode == code
    assert REMEDY in " ".join(done.stderr.split()).rpartition("Error:")[2]


@pytest.mark.parametrize(
    "protocol",
    [f"{__name__}:Declared", f"{__name__}:QbftVariant", "chainsim.examples.paxos:Paxos", "raft"],
)
def test_protocol_that_loses_no_checks_gets_no_note(protocol):
    assert lost_checks_note(protocol) == ""

"""A replica's permissions follow its flags, and the invariants refuse an illegal combination."""

from itertools import product

from consensus.common.states import Permissions, StateFlags
from consensus.pbft.invariants import violations
from tests.unit.pbft.bench import Bench


def test_permissions_follow_every_combination_of_assigned_flags() -> None:
    state = StateFlags()
    assert state.may == Permissions()
    for active, votes, transferring, suspect, muted, halted in product((False, True), repeat=6):
        state.active, state.votes = active, votes
        state.transferring, state.suspect = transferring, suspect
        state.muted = "diverged" if muted else ""
        state.halted = "contradicted" if halted else ""
        signs = votes and not transferring and not muted
        assert state.may == Permissions(
            propose=signs and active and not halted,
            vote=signs and not halted,
            execute=not suspect and not halted,
            sign=signs,
            set_deadlines=votes and active,
            back_off=votes and not transferring,
        )


def test_assigning_a_flag_takes_effect_at_once() -> None:
    core = Bench(4)["r0"].replica.core
    assert core.is_primary
    core.active = False
    assert (core.active, core.is_primary) == (False, False)
    core.active = True
    assert core.is_primary


def test_invariants_report_a_suspect_replica_that_keeps_its_vote() -> None:
    host = Bench(4)["r1"]
    core = host.replica.core
    core.suspect = True
    assert list(violations(core, host.timers)) == [
        "is suspect but not muted, which is not a legal state"
    ]
    core.muted = "diverged"
    assert list(violations(core, host.timers)) == []

"""The checks fail a variant that stays in a view which an expired timer must end."""

import pytest
from msgspec.structs import replace

from chainsim.testing import CheckFailed, cluster
from consensus.effects import SetTimer
from consensus.events import TimerFired
from consensus.pbft.replica import Replica as Pbft
from consensus.qbft.replica import Replica as Qbft
from tests.unit.testing.variants import variant

pytestmark = pytest.mark.slow


def swallowing(base, timer, *, rearms=False, **members):
    """A variant in which r3 ignores ``timer`` once, or only starts it again."""

    def handle(self, event):
        is_hit = isinstance(event, TimerFired) and event.key[-1] == timer and self.core.id == "r3"
        if is_hit and not hasattr(self, "has_swallowed"):
            self.has_swallowed = True
            return [SetTimer(event.key, 1_000)] if rearms else []
        return base.handle(self, event)

    return variant(base, handle=handle, **members)


def after_an_expiry(protocol, timer, *, is_fired):
    c = cluster(protocol=protocol)
    with c.hold("new-view" if timer == "new-view" else "commit"):
        c.submit("a", via="r3")
        if timer == "new-view":
            c.change_view("r0", "r1", "r2", "r3")
        c.run_for("100ms")
        if is_fired:
            c.fire("r3", timer)
        else:
            c.run_for(f"{c.timers('r3')[timer]}us")
        c.run_for("5ms")
    return c


@pytest.mark.parametrize("rearms", [False, True], ids=["ignored", "rearmed"])
@pytest.mark.parametrize("is_fired", [True, False], ids=["fired", "expired"])
@pytest.mark.parametrize(
    ("base", "timer"), [(Pbft, "request"), (Pbft, "new-view"), (Qbft, "round")]
)
def test_a_swallowed_timer_fails_the_check(base, timer, is_fired, rearms):
    if not rearms:
        after_an_expiry(variant(base), timer, is_fired=is_fired).check()
    c = after_an_expiry(swallowing(base, timer, rearms=rearms), timer, is_fired=is_fired)
    with pytest.raises(CheckFailed, match=rf"r3.*stayed in view \d when its {timer} timer expired"):
        c.check()


def test_a_variant_that_waives_the_rule_may_start_its_timer_again():
    declared = replace(Pbft.DECLARATION, waives=(18,))
    protocol = swallowing(Pbft, "request", rearms=True, DECLARATION=declared)
    after_an_expiry(protocol, "request", is_fired=True).check()


def test_a_round_at_the_cap_may_outlast_its_timer_until_a_quorum_has_reached_it():
    c = cluster(protocol="qbft", settings={"consensus.max_view_timeout": "2s"})
    c.drop("round-change")
    c.drop("commit")
    c.submit("a")
    c.run_for("10s")
    views = c.views
    c.fire("r3", "round")
    c.run_for("5ms")
    assert c.views == views
    c.heal()
    c.check()


@pytest.mark.parametrize("has_open_fault", [False, True])
def test_the_failure_for_a_swallowed_timer_does_not_blame_faults(has_open_fault):
    c = after_an_expiry(swallowing(Pbft, "request"), "request", is_fired=True)
    if has_open_fault:
        c.delay("1ms", "reply")
    with pytest.raises(CheckFailed, match="stayed in view") as failure:
        c.check()
    assert "heal it first" not in str(failure.value)

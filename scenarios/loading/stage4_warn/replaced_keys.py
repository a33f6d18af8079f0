"""Warns of a party that still sends transactions after its key has been replaced.

A scripted KEY_RECOVER that states no new key gets one derived from the seed. The party's simulated
client goes on signing with the old key, so its requests are never answered.
"""

from collections.abc import Iterator

from scenarios.plan.submissions import plan_of
from scenarios.schema import Scenario
from scenarios.workload.script import Script, derives_key


def replaced_key_warnings(scenario: Scenario) -> Iterator[str]:
    """Yield a warning for each party that sends after a KEY_RECOVER has replaced its key."""
    scripts = [workload for workload in scenario.workload if isinstance(workload, Script)]
    steps = (step for script in scripts for step in script.steps if derives_key(step, scripts))
    replaced_us: dict[str, int] = {}
    for step in sorted(steps, key=lambda step: step.at):
        replaced_us.setdefault(step.body["party"], step.at)
    if not replaced_us or scenario.expect.liveness == "ignore":
        return
    for later in plan_of(scenario):
        if later.party in replaced_us and later.at_us >= replaced_us[later.party]:
            del replaced_us[later.party]
            yield (
                f"{later.party} sends {later.type} after KEY_RECOVER has replaced its key. Its "
                "client keeps the old key, like a thief, so the request gets no answer, which "
                'counts as a stall. If that is intended, set expect.liveness = "ignore"'
            )

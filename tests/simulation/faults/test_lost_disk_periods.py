"""A crash that loses a validator's disk lasts until the validator really runs again."""

import pytest

from tests.simulation.figures.service_runs import SECOND, run

pytestmark = pytest.mark.slow

LOSS = 'kind = "crash", mode = "amnesia", node = "v1", at = "1s", for = "1s"'


@pytest.mark.parametrize(
    ("faults", "until_s"),
    [
        (f'{{ {LOSS}, every = "3s" }}', None),
        (f'{{ {LOSS} }}, {{ kind = "restart", node = "v1", at = "4s" }}', None),
        (f'{{ {LOSS} }}, {{ kind = "crash", node = "v1", at = "1500ms", for = "2s" }}', None),
        (f'{{ {LOSS} }}, {{ kind = "rotate-key", node = "v1", at = "4s" }}', 4),
        (f'{{ {LOSS}, every = "3s", rejoins = true }}', 2),
    ],
    ids=["repeated", "restarted", "held down", "new key", "rejoins"],
)
def test_the_first_loss_of_the_disk_ends_when_the_validator_returns(faults, until_s):
    crash = run(faults, rate="1/s", stop="6s", duration="7s").faults[0]
    assert crash.until_us == (until_s and until_s * SECOND)
    assert ("v1 can't return" in crash.note) == (until_s is None)


def test_a_restart_after_the_loss_of_the_disk_says_that_the_boot_failed():
    faults = f'{{ {LOSS} }}, {{ kind = "restart", node = "v1", at = "4s" }}'
    restart = run(faults, rate="1/s", stop="6s", duration="7s").faults[1]
    assert restart.nothing == "the process could not boot from its disk"

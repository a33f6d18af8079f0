"""A network that serves everybody but one client is not called deadlocked."""

from tests.unit.checks.liveness_story import LATER, told, verdict
from tests.unit.checks.story import SECOND, Act


def test_further_requests_of_a_starved_client_are_diagnosed_as_starvation_not_deadlock() -> None:
    story = told(51 * SECOND, submitted_us=50 * SECOND)
    story.submit(2 * SECOND, LATER, "v1.desk")
    story.submit(3 * SECOND, Act("alice", 3), "v1.desk")
    assert {finding.category for finding in verdict(story, 200 * SECOND).findings} == {"starvation"}

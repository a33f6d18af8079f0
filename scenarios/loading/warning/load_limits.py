"""Warns of a load test's limit on throughput, which also covers the time without load."""

from collections.abc import Iterator

from scenarios.schema import Scenario
from scenarios.tables.metrics import METRICS


def load_limit_warnings(scenario: Scenario) -> Iterator[str]:
    """Yield a warning that names the metric for which a limit was probably meant."""
    for limit in scenario.expect.metric:
        if limit.name in ("throughput", "final_rate") and scenario.load_test:
            yield (
                f"{METRICS[limit.name].label} covers the whole run, including the time before and "
                "after the load; for the rate at which the load was served, set the limit on "
                '"served"'
            )

"""Adding limits to a generated market leaves its digest and all its figures as they were."""

import pytest

from chainsim.runs.build import build
from chainsim.runs.follow_ups.needs import for_summary
from scenarios.support.rng import Stream
from scenarios.syntax.toml_writer import to_toml
from scenarios.tables.metrics import LOAD_THROUGHPUT, METRICS
from tests.cases import sized
from tests.options import load_text
from tests.properties.governed_markets import governed_market
from tests.properties.moving_markets import moving_market

pytestmark = pytest.mark.slow

BOUNDS = {
    "count": "3",
    "duration": "2s",
    "rate": "1/s",
    "share": "90%",
    "money": "5.00 USD",
    "dollars": "5.00 USD",
}
OTHER_LIMITS = (
    "expect.within=1s", "expect.within=1h", "expect.min_height=900", "expect.max_view_changes=0",
    "expect.finality_p99=1ms", "expect.obligations=on-time", "expect.refusals=named",
    'expect.sometimes=["state-transfer"]', 'expect.receipts=[{tx="TRANSFER", min=1}]',
)  # fmt: skip


def options_of(draw, duration_s):
    """Faults as options, which mostly lengthen the run, and sometimes a baseline."""
    options = []
    for _ in range(draw.pick((0, 1, 1, 2))):
        fault = draw.pick(("crash nodes=v0,v1", "crash node=primary", "isolate node=cb"))
        at_s = draw.pick((draw.between(2, 40), duration_s - 10, duration_s + 10))
        options.append(f"--fault={fault} at={at_s}s for={draw.between(1, 50)}s")
    return options + draw.pick(([], [], ["expect.beside=undisturbed"]))


def limits_of(draw, has_baseline, has_load):
    """A limit on each figure, met or not."""
    return [
        f"{name} {draw.pick(('<', '<=', '==', '!=', '>=', '>'))} {BOUNDS[metric.unit]}"
        for name, metric in METRICS.items()
        if (has_baseline or not metric.needs_baseline) and (has_load or name != LOAD_THROUGHPUT)
    ]


def run(market, options):
    scenario = load_text(to_toml(market), overrides=options)
    return build(scenario, memoise=True, needs=for_summary(scenario) | {"longer-load"}).run()


@pytest.mark.parametrize("seed", sized([1], range(100)))
def test_limits_change_neither_the_digest_nor_a_figure(seed):
    draw = Stream(seed, "limits")
    generate, duration_s = draw.pick(((moving_market, 150), (governed_market, 300)))
    market, options = generate(seed), options_of(draw, duration_s)
    market.pop("network", None)  # Idle time on lossy links is slow to simulate.
    market["genesis"].setdefault("policies", {}).setdefault("programme_cap", "900bn USD")
    has_load = any("rate" in workload for workload in market.get("workload", ()))
    limits = limits_of(draw, "expect.beside=undisturbed" in options, has_load)
    in_file = draw.sample(limits, len(limits) // 2)
    typed = [f"--limit={limit}" for limit in limits if limit not in in_file]
    typed += draw.sample(OTHER_LIMITS, 3)

    plain = run(market, options)
    limited = run(market | {"expect": {"metric": list(in_file)}}, [*options, *typed])

    assert len(limited.expectations) >= len(typed) > len(plain.expectations)
    assert limited.digest == plain.digest
    assert limited.measures.figures == plain.measures.figures
    assert limited.service == plain.service
    assert limited.money == plain.money

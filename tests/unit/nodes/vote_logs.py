"""Vote logs that real replicas wrote."""

import functools
from collections.abc import Callable
from typing import Any

from consensus.effects import Effect, Persist
from tests.unit.pbft.bench import Bench, Host


@functools.cache
def real_logs() -> tuple[tuple[Any, ...], ...]:
    """Each replica's full and compacted vote log from a run with a view change and checkpoints."""
    bench = Bench(4, checkpoint_interval=2, window=4)
    logs: list[list[Any]] = []
    for host in bench.hosts.values():
        logs.append([])
        host._apply = _noting(host, logs[-1])  # type: ignore[method-assign]
    for number in range(1, 4):
        bench.submit(number, to="all")
        bench.run_for(200_000)
    bench.rule = lambda source, _to, _m: source != "r0"
    bench.submit(4, to="all")
    bench.run_for(4_000_000)
    return (*(tuple(log) for log in logs), *(tuple(host.log) for host in bench.hosts.values()))


def _noting(host: Host, log: list[Any]) -> Callable[[Effect], None]:
    apply = host._apply

    def note(effect: Effect) -> None:
        if isinstance(effect, Persist):
            log.append(effect.record)
        apply(effect)

    return note

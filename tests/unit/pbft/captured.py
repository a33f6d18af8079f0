"""Messages of each kind, captured from a run on the bench."""

from consensus.messages import Message
from tests.unit.pbft.bench import Bench


def captured() -> list[Message]:
    """One message of each kind that a run with a crash, a checkpoint and laggards sends."""
    bench = Bench(4, checkpoint_interval=2, window=4)
    kept: dict[type[Message], Message] = {}
    lost = {"r3"}

    def keep(_from: str, to: str, message: Message) -> bool:
        kept.setdefault(type(message), message)
        return to not in lost

    bench.rule = keep
    for number in range(1, 4):
        bench.submit(number, to="all")
        bench.run_for(200_000)
    bench.crash("r0")
    bench.submit(4, to="all")
    lost.clear()
    bench.run_for(30_000_000)
    bench["r0"].start()
    bench.run_for(10_000_000)
    for message in bench.to_clients:
        kept.setdefault(type(message), message)
    return list(kept.values())


MESSAGES = captured()

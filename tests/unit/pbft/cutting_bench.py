"""A bench that crashes a replica between any two of its effects."""

from consensus.accountability.sign_guard import statement
from consensus.effects import Effect, Persist
from consensus.encoding import encode
from consensus.messages import Message
from consensus.pbft.core import GUARDED
from tests.unit.pbft.bench import Bench, Host

SECOND = 1_000_000


class Cut(Exception):
    """The victim's process ends here."""


class Cutting(Bench):
    """A bench in which one host dies after a number of effects, once."""

    guarded = GUARDED
    """Message types for which conflicting signatures fail the test."""

    def __init__(self, victim: str, after: int, n: int) -> None:
        self.signed: dict[tuple[str, str, int, int], bytes] = {}
        self.left = after
        super().__init__(n, checkpoint_interval=2, window=4)
        self.victim = victim
        host = self.hosts[victim]
        apply = host._apply

        def cut(effect: Effect) -> None:
            if self.left == 0:
                self.left -= 1
                host.torn = encode(effect.record) if isinstance(effect, Persist) else b""
                raise Cut
            self.left -= 1
            apply(effect)

        host._apply = cut  # type: ignore[method-assign]
        handle = host.handle

        def guarded(event: object) -> list[Effect]:
            try:
                return handle(event)  # type: ignore[arg-type]
            except Cut:
                self.crash(victim)
                return []

        host.handle = guarded  # type: ignore[method-assign,assignment]

    def post(self, source: str, to: str, message: Message) -> None:
        """Assert that the sender signed nothing conflicting, then queue the message."""
        if message.TYPE in self.guarded and message.sender == source:
            key = (message.TYPE, message.sender, *message.slot())
            digest = statement(message)
            assert self.signed.setdefault(key, digest) == digest, (
                f"{source} contradicts itself: {key}"
            )
        super().post(source, to, message)


def play(victim: str, after: int, n: int, kind: type[Cutting] = Cutting) -> Cutting:
    """Three blocks, the primary silenced, a view change, three more blocks."""
    bench = kind(victim, after, n)

    def step(number: int) -> None:
        bench.submit(number, to="all")
        bench.run_for(200_000)

    for number in (1, 2, 3):
        step(number)
    bench.rule = lambda source, _to, _m: source != "r0"
    step(4)
    bench.run_for(3 * SECOND)
    for number in (5, 6):
        step(number)
    bench.rule = lambda _from, _to, _m: True
    for number in range(1, 7):
        bench.submit(number, to="all")
    for _ in range(16):  # the cut may come as late as in here
        if not bench[victim].up:
            bench[victim].start()
        bench.run_for(2 * SECOND)
        caught_up = len({host.replica.status() for host in hosts(bench)}) == 1
        done = all(host.up and len(requests_of(host)) == 6 for host in hosts(bench))
        # A replica that left its view alone never matches: allow a few more STATUS rounds.
        if done and (caught_up or bench.now_us > 12 * SECOND):
            break  # from here on they only exchange STATUS
    return bench


def requests_of(host: Host) -> set[int]:
    """Numbers of the requests in its blocks."""
    return {request.number for block in host.blocks for request in block.batch.requests}


def hosts(bench: Bench) -> list[Host]:
    return list(bench.hosts.values())


def effects_of(victim: str, n: int, kind: type[Cutting] = Cutting) -> int:
    """The number of effects of the victim in a run without a crash."""
    plenty = 1_000_000
    return plenty - play(victim, plenty, n, kind).left

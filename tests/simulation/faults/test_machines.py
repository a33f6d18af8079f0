"""Cores, downlinks, values per node, payloads, replies and block bytes, against arithmetic."""

import pytest
from msgspec.structs import replace

from chainsim.processes.local.feasibility import ignored_hardware_note
from chainsim.runs.build import build
from chainsim.runs.follow_ups.loads.bottleneck import bottleneck_without_trial
from chainsim.runs.follow_ups.loads.utilisation import Utilisation
from chainsim.trace import records
from consensus.encoding import encode
from consensus.limits import request_is_bounded
from consensus.messages import Request, decode
from scenarios.errors import ScenarioErrors
from scenarios.loader import load_text, resolved_toml

SECOND = 1_000_000
TRANSPORTS = ("datagram", "ordered", "tcp")
BASE = """
schema = 6
name = "machines"
calendar.day = "20s"
duration = "600s"
validators = [{ id = "v0" }, { id = "v1" }, { id = "v2" }, { id = "v3" }]
network = { latency = { kind = "constant", value = "1ms" }, jitter = 0.0, bandwidth = "1000Gbit" }
cpu = { sign = "0us", verify = "0us", execute = "0us" }
disk = { fsync = "0us" }
genesis = { include = "cash", policies = { request_window = 1000 } }
workload = [{ kind = "transfers", arrivals = "even", rate = "1/s", start = "1s", stop = "2s" }]
[consensus]
signatures = "fast"
request_timeout = "200s"
view_change_timeout = "200s"
status_interval = "200s"
"""
BURST = ('workload[0].rate="1000000/s"', 'workload[0].stop="1000200us"')
"""200 transfers at once."""
SHORT = [
    f'consensus.{it}="1s"' for it in ("request_timeout", "view_change_timeout", "status_interval")
]
VS = ("v0", "v1", "v2", "v3")


class Run:
    """A finished run that passed all checks, with its trace."""

    def __init__(self, *settings: str, period: tuple[int, int] = (0, 600 * SECOND)) -> None:
        self.simulation = build(load_text(BASE, "machines", settings), memoise=True)
        self.moved: list[records.MessageMoved] = []
        self.finals: list[records.Final] = []
        self.simulation.recorder.subscribe(records.MessageMoved, self.moved.append)
        self.simulation.recorder.subscribe(records.Final, self.finals.append)
        self.utilisation = Utilisation(self.simulation, *period)
        self.result = self.simulation.run()
        assert self.result.exit_code == 0
        self.blocks = [block.batch.requests for block in self.result.chain]

    @property
    def latency_us(self) -> int:
        return self.result.metrics["finality_max"]

    def messages(self, what: str, type_: str) -> list[records.MessageMoved]:
        return [it for it in self.moved if (it.what, it.type) == (what, type_)]

    def busy_us(self, node: str, resource: str) -> float:
        use = next(it for it in self.result.resources if (it.node, it.resource) == (node, resource))
        return use.busy_ppm * self.simulation.world.now_us / 1e6


# Cores


@pytest.mark.slow
@pytest.mark.parametrize(
    ("cores", "verify", "sign", "execute"),
    [(1, 900, 300, 50), (2, 900, 300, 50), (5, 2000, 0, 0), (8, 4000, 4000, 700)],
)
def test_extra_cpu_cores_speed_up_signatures_but_not_execution(
    cores, verify, sign, execute
) -> None:
    cpu = f'{{cores={cores},verify="{verify}us",sign="{sign}us",execute="{execute}us"}}'
    alone = ('validators=[{id="v0"}]', f"validators[0].cpu={cpu}")
    run = Run(*BURST, *alone, "consensus.block_max_txs=199", 'consensus.block_interval="10s"')
    expected_us = 200 * (execute + (verify + sign) / cores)
    assert run.latency_us - 2000 == pytest.approx(expected_us, rel=0.07)
    assert run.busy_us("v0", "cpu") == pytest.approx(expected_us, rel=0.05)


def test_cores_do_not_speed_up_a_single_signature() -> None:
    alone = ('validators=[{id="v0"}]', 'cpu.verify="10ms"')
    for cores in (1, 16):  # the request and the reply are each sent and verified
        assert Run(*alone, f"cpu.cores={cores}").latency_us == pytest.approx(22_000, abs=10)


@pytest.mark.slow
def test_cpu_at_half_load_reports_50_percent_busy_and_delays_no_request() -> None:
    load = ('workload[0].rate="200/s"', 'consensus.block_interval="1us"', 'validators=[{id="v0"}]')
    run = Run(*load, 'validators[0].cpu={cores=4,verify="10ms"}', period=(SECOND, 2 * SECOND))
    (use,) = (it for it in run.utilisation.uses() if (it.node, it.resource) == ("v0", "cpu"))
    assert use.busy_ppm == pytest.approx(500_000, rel=0.02)
    assert run.latency_us == pytest.approx(12_000, abs=10)


# Links


@pytest.mark.diagonal
@pytest.mark.slow
@pytest.mark.parametrize("transport", TRANSPORTS)
@pytest.mark.parametrize(("kbit", "payload"), [(500, 0), (4000, 3000)])
def test_downlink_limits_all_senders_together(transport, kbit, payload) -> None:
    run = Run(
        *BURST,
        f'network.transport="{transport}"',
        f'validators[0].downlink="{kbit}kbit"',
        f"clients.payload_bytes={payload}",
        period=(SECOND, SECOND + 900_000),
    )
    requests = run.messages("delivered", "request")
    assert len({it.peer for it in requests}) > 1

    def time_us(messages: list[records.MessageMoved]) -> float:
        header = 90 if transport == "tcp" else 0
        return sum(it.size + header * -(-it.size // 1448) for it in messages) * 8000 / kbit

    received = [it for it in run.moved if (it.what, it.node) == ("delivered", "v0")]
    assert requests[-1].at_us - SECOND == pytest.approx(time_us(requests), rel=0.02)
    assert run.busy_us("v0", "downlink") == pytest.approx(time_us(received), rel=0.02)
    found = bottleneck_without_trial(run.utilisation)
    assert found.busiest.busy_ppm > 980_000
    assert (found.resource, found.settings[0]) == ("downlink", "validators[0].downlink")


@pytest.mark.slow
def test_downlink_as_fast_as_the_uplink_does_not_delay_a_lone_message() -> None:
    def arrival_us(*settings: str) -> float:
        (request,) = Run('network.bandwidth="1Mbit"', *settings).messages("delivered", "request")
        return (request.at_us - SECOND - 1000) / (8 * request.size)

    assert arrival_us() == arrival_us('network.downlink="1Mbit"') == 1
    assert arrival_us('network.downlink="250kbit"') == 4


@pytest.mark.slow
def test_time_on_a_downlink_extends_the_liveness_deadlines() -> None:
    run = Run(*SHORT, 'network.downlink="160kbit"', "clients.payload_bytes=60000")
    assert run.latency_us > 2 * 3 * SECOND  # the request, then the proposal


@pytest.mark.slow
def test_service_timeline_names_an_overloaded_downlink() -> None:
    timeouts = ('consensus.request_timeout="2s"', 'consensus.view_change_timeout="2s"')
    run = Run(*timeouts, 'workload[0].rate="200/s"', 'network.downlink="100kbit"')
    assert any("the downlink of" in period.cause for period in run.result.service.periods)


@pytest.mark.parametrize("mbit", [1, 7])
def test_uplink_bandwidth_of_the_primary_sets_the_gap_between_copies_of_its_proposal(mbit) -> None:
    run = Run(f'validators[0].bandwidth="{mbit}Mbit"', "clients.payload_bytes=20000")
    copies = run.messages("delivered", "pre-prepare")
    assert copies[2].at_us - copies[0].at_us == pytest.approx(2 * 8 * copies[0].size / mbit, abs=2)


# Values of single validators


@pytest.mark.slow
@pytest.mark.parametrize("slow", ['cpu.execute="1s"', 'disk.fsync="1s"', 'downlink="1kbit"'])
def test_slow_validators_delay_a_result_only_if_the_client_needs_them(slow) -> None:
    quorum = 'clients.replies="quorum"'
    assert Run(quorum, f"validators[3].{slow}").latency_us == pytest.approx(5000, abs=10)
    assert Run(quorum, f"validators[2].{slow}", f"validators[3].{slow}").latency_us > SECOND


@pytest.mark.slow
@pytest.mark.parametrize(
    ("setting", "named"),
    [
        ('cpu={verify="20ms",cores=2}', "validators[0].cpu.verify"),
        ('bandwidth="200kbit"', "validators[0].bandwidth"),
    ],
)
def test_bottleneck_names_the_per_validator_setting_that_causes_it(setting, named) -> None:
    run = Run('workload[0].rate="200/s"', f"validators[0].{setting}", period=(SECOND, 2 * SECOND))
    assert bottleneck_without_trial(run.utilisation).settings[0] == named


# Payloads


@pytest.mark.slow
@pytest.mark.parametrize("size", [300, 60_000])
def test_request_payload_adds_to_message_and_disk_sizes_but_is_allocated_only_once(size) -> None:
    load = 'workload[0].rate="5/s"'
    plain = Run(load)
    run = Run(load, f"clients.payload_bytes={size}", f"clients.reply_payload_bytes={size + 7}")
    framing = len(encode("padding")) + 3
    for type_, added in (("request", size), ("pre-prepare", size), ("reply", size + 7)):
        assert run.messages("sent", type_)[0].size - plain.messages("sent", type_)[0].size == (
            added + framing
        )
    stored = [it.simulation.world.validators[1].disk.size("blocks") for it in (plain, run)]
    assert stored[1] - stored[0] == pytest.approx(5 * (size + framing), abs=20)
    first, *others = (request for block in run.blocks for request in block)
    assert all(request.padding is first.padding for request in others)
    assert decode(encode(first)).digest == first.digest


def test_request_padding_is_covered_by_the_signature_and_limited_in_size() -> None:
    request = Request(b"", 0, "a", 1, b"operation", b"key")
    variants = [request, *(replace(request, padding=it) for it in (b"", b"\0", b"\1"))]
    assert len({it.signing_bytes for it in variants}) == 4
    assert not request_is_bounded(replace(request, padding=bytes(65_537)))


# Replies

SEVEN = "validators=[{}]".format(
    ",".join(f'{{id="v{i}",cpu={{execute="{10 * i}ms"}}}}' for i in range(7))
)


@pytest.mark.slow
@pytest.mark.parametrize(("replies", "count"), [('"f+1"', 3), ("4", 4), ('"quorum"', 5)])
def test_client_waits_for_the_chosen_number_of_replies(replies, count) -> None:
    run = Run(SEVEN, f"clients.replies={replies}")
    assert run.latency_us == pytest.approx(5000 + 10_000 * (count - 1), abs=10)


@pytest.mark.parametrize(
    ("replies", "message"), [(2, "at least f\\+1 = 3 of 7"), (6, "at most a quorum, 5 of 7")]
)
def test_replies_outside_the_safe_and_live_range_are_refused(replies, message) -> None:
    with pytest.raises(ScenarioErrors, match=message):
        load_text(BASE, "machines", (SEVEN, f"clients.replies={replies}"))


@pytest.mark.slow
def test_client_that_reaches_too_few_validators_is_reported_as_cut_off() -> None:
    cuts = (f'{{kind="link",from="{v}",to="dealer-a",loss=1.0,at="0s",for="60s"}}' for v in VS[2:])
    case = (*SHORT, 'workload[0].rate="20/s"', f"faults=[{','.join(cuts)}]")
    assert Run(*case).latency_us < SECOND
    run = Run(*case, 'clients.replies="quorum"')
    assert run.latency_us > 58 * SECOND
    (client,) = run.result.service.clients
    assert (client.id, client.cut_off_us) == ("dealer-a", 60 * SECOND)


# Block size


@pytest.mark.diagonal
@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
@pytest.mark.parametrize(("limit", "payload", "count"), [(14_000, 1000, 10), (1, 0, 1)])
def test_block_is_proposed_as_soon_as_it_reaches_the_byte_limit(
    protocol, limit, payload, count
) -> None:
    run = Run(
        *BURST,
        f'workload[0].stop="{SECOND + 20 * count}us"',  # transfers for 20 blocks
        f'consensus.protocol="{protocol}"',
        'consensus.block_interval="10s"',
        f"consensus.block_max_bytes={limit}",
        f"clients.payload_bytes={payload}",
    )
    assert {len(block) for block in run.blocks[1:-1]} == {count}
    assert run.finals[-count - 1].at_us < 3 * SECOND  # only the last block waits for the interval
    if protocol == "qbft":
        assert bottleneck_without_trial(run.utilisation).settings[0] == "consensus.block_max_bytes"


@pytest.mark.slow
def test_raising_block_max_bytes_fits_more_large_requests_into_a_block() -> None:
    large = (*BURST, "clients.payload_bytes=10000")
    assert max(map(len, Run(*large).blocks)) == 256 * 1024 // 10_120
    assert max(map(len, Run(*large, "consensus.block_max_bytes=4000000").blocks)) == 199


# Files and real nodes


def test_hardware_and_client_settings_appear_in_the_resolved_toml_only_if_set() -> None:
    text = resolved_toml(load_text(BASE))
    assert not any(it in text for it in ("cores", "downlink", "clients", "block_max_bytes"))
    scenario = load_text(BASE, "machines", (SEVEN, "clients.replies=4", 'network.downlink="1Mbit"'))
    assert load_text(resolved_toml(scenario)) == scenario


def test_real_nodes_name_the_hardware_values_that_they_ignore() -> None:
    settings = ("cpu.cores=2", 'validators[1].disk.fsync="1ms"', 'validators[2].downlink="1Mbit"')
    scenario = load_text(BASE, "machines", settings)
    ignored = "cpu.cores, validators[1].disk.fsync"
    assert ignored_hardware_note(scenario, models_links=True).endswith(f": {ignored}.")
    assert ignored_hardware_note(scenario, models_links=False).endswith("validators[2].downlink.")
    assert ignored_hardware_note(load_text(BASE), models_links=False) == ""

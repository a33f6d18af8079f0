"""The tables ``[consensus.qbft]`` and ``[consensus.besu]``, and the preset ``besu``.

Besu is an Ethereum client that implements the consensus protocol QBFT. ``protocol = "besu"`` is a
*preset*: the loader replaces it by chainsim's QBFT, with options that imitate Besu.
"""

from collections.abc import Iterator
from typing import TYPE_CHECKING, Annotated, Any, Final

import msgspec

from consensus.declaring.lookup import PROTOCOLS
from consensus.parameters import MAX_BLOCK_BYTES
from consensus.protocol import QbftOptions
from scenarios.errors import ScenarioError
from scenarios.tables.settings import with_settings
from scenarios.tables.table import Table
from scenarios.values.units import UnitError, parse_duration

PRESET: Final = "besu"
MAX_SECONDS: Final = 10**6

Seconds = Annotated[int, msgspec.Meta(ge=0, le=MAX_SECONDS)]
Milliseconds = Annotated[int, msgspec.Meta(ge=0, le=MAX_SECONDS * 1000)]
PositiveSeconds = Annotated[int, msgspec.Meta(ge=1, le=MAX_SECONDS)]


@with_settings(QbftOptions)
class Qbft(Table, frozen=True, kw_only=True):
    """The rules in which implementations of QBFT differ. ``protocol = "besu"`` sets Besu's."""

    if TYPE_CHECKING:

        def __init__(self, **settings: int | None) -> None: ...


class Besu(Table, frozen=True, kw_only=True):
    """The ``qbft`` section of a Besu genesis file. Selects the preset ``besu``; a value given here
    must not contradict the setting that it stands for. It is valid only with
    ``protocol = "besu"``, so leave it out when you compare protocols. Vary its parameters as in
    ``--vary consensus.besu.requesttimeoutseconds=2,20``. Besu's other keys, on rewards, gas,
    buffers, the validator contract and the start block, are accepted and ignored."""

    blockperiodseconds: PositiveSeconds | None = None
    """Sets ``block_interval``. If both are left out: 1."""
    xblockperiodmilliseconds: Milliseconds | None = None
    """Unless 0, replaces ``blockperiodseconds``."""
    requesttimeoutseconds: PositiveSeconds | None = None
    """Sets ``request_timeout``. If both are left out: 1."""
    emptyblockperiodseconds: Seconds | None = None
    """Sets ``qbft.empty_block_interval``. If both are left out: 0, a block in every period."""
    xemptyblockperiodseconds: Seconds | None = None
    """The older name of ``emptyblockperiodseconds``."""
    maxrequesttimeoutseconds: Seconds | None = None
    """Sets ``qbft.max_round_timeout``; 0 is no cap. GoQuorum has this parameter, Besu doesn't."""
    epochlength: Annotated[int, msgspec.Meta(ge=1)] | None = None
    """Has no effect: validators change by ledger transactions, not by votes in block headers."""


BESU_RULES: Final = {
    "early_round_change": False,
    "remember_round": False,
    "strict_block_interval": True,
    "adaptive_timeout": False,
    "flow_control": False,
    "gossip": True,
    "resend": False,
    "empty_block_interval": "0s",
    "execute_before_voting": True,
    "max_build_percent": 75,
    "max_clock_lead": "1s",
    "late_commits": False,
}
"""The rules of Besu 26.8.0 with its default options."""
NO_LEADERS: Final = (
    'Besu lets every validator propose in turn; remove the list, or set protocol = "qbft"'
)
"""The error for a list of ``leaders`` under the preset."""
BESU_EXECUTE: Final = "415us"
"""The cost of one transaction in Besu, fitted to a published benchmark. The method and the errors
are in ``docs/reference/measurements.md``."""
IGNORED_PARAMETERS: Final = (
    *("blockreward", "miningbeneficiary", "pertxgaslimit"),
    *("validatorcontractaddress", "startblock"),
    *("gossipedhistorylimit", "messagequeuelimit", "duplicatemessagelimit"),
    *("futuremessageslimit", "futuremessagesmaxdistance"),
)
"""The keys of Besu's ``qbft`` section for features that chainsim doesn't model."""
BESU_PARAMETERS: Final = {
    "blockperiodseconds": "consensus.block_interval",
    "xblockperiodmilliseconds": "consensus.block_interval",
    "requesttimeoutseconds": "consensus.request_timeout",
    "xemptyblockperiodseconds": "consensus.qbft.empty_block_interval",
    "emptyblockperiodseconds": "consensus.qbft.empty_block_interval",
    "maxrequesttimeoutseconds": "consensus.qbft.max_round_timeout",
}
"""The setting that each of Besu's parameters stands for."""


def has_besu_rules(rules: Qbft | None) -> bool:
    """Whether a loaded scenario's QBFT options imitate Besu, which they do if each boolean option
    has the preset's value. ``early_round_change`` is exempt, because Besu lets users change it."""
    switches = {name: value for name, value in BESU_RULES.items() if isinstance(value, bool)}
    del switches["early_round_change"]
    return all(getattr(rules, name, None) == value for name, value in switches.items())


def _is_same_duration(value: Any, duration: str) -> bool:
    try:
        return parse_duration(value) == parse_duration(duration)
    except UnitError:
        return False


def _effective_parameters(section: dict[str, Any]) -> dict[str, Any]:
    """The parameters of a ``qbft`` section that take effect. Besu ignores the case of keys."""
    parameters = {
        key.lower(): value
        for key, value in section.items()
        if key.lower() not in IGNORED_PARAMETERS
    }
    if parameters.get("xblockperiodmilliseconds"):
        parameters.pop("blockperiodseconds", None)
    else:
        parameters.pop("xblockperiodmilliseconds", None)
    return parameters


def canonical_protocol_name(protocol: str) -> str:
    """The name in lower case if it is a built-in protocol or the preset; otherwise unchanged."""
    return protocol.lower() if protocol.lower() in (*PROTOCOLS, PRESET) else protocol


def expand_besu_preset(document: dict[str, Any]) -> Iterator[ScenarioError]:
    """Replace ``protocol = "besu"`` in a parsed TOML document by QBFT with Besu's settings.

    Changes ``document`` in place, and yields an error for each conflicting setting. Values of the
    wrong type are left for the later validation to report. Also applies
    ``canonical_protocol_name``.
    """
    consensus = document.get("consensus")
    if not isinstance(consensus, dict):
        return
    if isinstance(consensus.get("protocol"), str):
        consensus["protocol"] = canonical_protocol_name(consensus["protocol"])
    if consensus.get("protocol") != PRESET and PRESET not in consensus:
        return
    if consensus.get("protocol", PRESET) != PRESET:
        yield ScenarioError(
            "consensus.besu",
            'needs protocol = "besu"; set that, or, to compare protocols, replace this table by '
            "consensus.block_interval and consensus.request_timeout",
        )
        return
    if "leaders" in consensus:
        yield ScenarioError("consensus.leaders", NO_LEADERS)
    consensus["protocol"] = "qbft"
    if isinstance(cpu := document.setdefault("cpu", {}), dict):
        cpu.setdefault("execute", BESU_EXECUTE)
    if isinstance(consensus.get(PRESET), dict):
        consensus[PRESET] = _effective_parameters(consensus[PRESET])
    rules = consensus.setdefault("qbft", {})
    try:
        besu = msgspec.convert(consensus.get(PRESET, {}), Besu)
    except msgspec.ValidationError:
        return
    if not isinstance(rules, dict):
        return
    consensus.pop(PRESET, None)
    origins: dict[str, str] = {}  # setting -> the Besu parameter that has set it
    for parameter, path in BESU_PARAMETERS.items():
        value = getattr(besu, parameter)
        if value is None:
            continue
        duration = f"{value}ms" if parameter.endswith("milliseconds") else f"{value}s"
        table = rules if ".qbft." in path else consensus
        name = path.rpartition(".")[2]
        if name in table and not _is_same_duration(table[name], duration):
            yield ScenarioError(
                origins.get(path, path),
                f"conflicts with consensus.besu.{parameter} = {value}, which stands for the same "
                "setting; set or vary only one of them",
            )
        elif value or name != "max_round_timeout":  # 0 is no cap
            table[name], origins[path] = duration, f"consensus.besu.{parameter}"
    consensus.setdefault("block_max_bytes", MAX_BLOCK_BYTES)  # Besu limits gas, not bytes
    consensus.setdefault("block_interval", "1s")
    consensus.setdefault("view_change_timeout", consensus.setdefault("request_timeout", "1s"))
    consensus["qbft"] = BESU_RULES | rules

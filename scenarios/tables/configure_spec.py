"""The table of the verb ``configure``: the consensus settings that a running chain can change."""

from typing import Annotated, Final

import msgspec

from consensus.parameters import MAX_BLOCK_BYTES
from consensus.settings import Settings
from scenarios.tables.settings import settings_of
from scenarios.tables.table import Positive, Table
from scenarios.values.units import Duration, show_duration

ALL: Final = "all"
"""The value of ``leaders`` that lets every validator lead."""


class Configure(Table, frozen=True, kw_only=True):
    """The new values of settings in ``[consensus]``. A setting that is left out stays."""

    leaders: tuple[str, ...] | str | None = None
    """The validators that may lead, as in ``consensus.leaders``. ``"all"`` lifts the list."""
    block_interval: Duration | None = None
    """The shortest time between two proposals. A time-out that neither the file nor a change has
    stated follows it, as in ``[consensus]``."""
    block_max_txs: Positive | None = None
    """Maximum number of transactions in one block."""
    block_max_bytes: Annotated[int, msgspec.Meta(ge=1, le=MAX_BLOCK_BYTES)] | None = None
    """Maximum size of the signed transactions in one block."""
    request_timeout: Duration | None = None
    """The time a request may wait before validators replace the leader."""
    view_change_timeout: Duration | None = None
    """The time a new view may take to execute a request."""

    @property
    def settings(self) -> Settings:
        """The stated values. ``leaders`` may still contain selectors, such as ``role:bank``."""
        settings = settings_of(Settings, self)
        if isinstance(self.leaders, str):
            entries = () if self.leaders == ALL else (self.leaders,)
            return msgspec.structs.replace(settings, leaders=entries)
        return settings

    def __str__(self) -> str:
        """The settings as a user types them in the dashboard, like ``leaders=a,b``."""
        words = []
        for name, value in self.settings.stated.items():
            if name == "leaders":
                words.append(f"leaders={','.join(value) or ALL}")
            elif name.endswith("_us"):
                words.append(f"{name.removesuffix('_us')}={show_duration(value)}")
            else:
                words.append(f"{name}={value}")
        return " ".join(words)

"""The content of an EPOCH_END receipt, which announces the next epoch's validators and settings."""

from collections.abc import Iterable
from typing import Final, NamedTuple

import msgspec

from consensus.settings import UNCHANGED, EpochSettings
from consensus.types import Member

_SETTINGS: Final = ":settings"
"""The key of the settings among the validators' ids, none of which begins with a colon."""


class NextEpoch(NamedTuple):
    """An epoch's number, members and settings, in the order of ``Committee.successor``."""

    epoch: int
    members: tuple[Member, ...]
    settings: EpochSettings

    @staticmethod
    def of(data: Iterable[tuple[str, str]]) -> NextEpoch:
        """Read the data of an EPOCH_END receipt."""
        keys = dict(data)
        epoch = keys.pop("epoch")
        settings = msgspec.json.decode(keys.pop(_SETTINGS, "{}"), type=EpochSettings)
        members = tuple(Member(id_, bytes.fromhex(key)) for id_, key in keys.items())
        return NextEpoch(int(epoch), members, settings)

    @property
    def data(self) -> list[tuple[str, str]]:
        """The data of the receipt."""
        data = [("epoch", str(self.epoch))]
        data += ((member.id, member.public_key.hex()) for member in self.members)
        if self.settings != UNCHANGED:
            data.append((_SETTINGS, msgspec.json.encode(self.settings).decode()))
        return data

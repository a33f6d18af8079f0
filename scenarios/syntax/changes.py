"""``Changes``: how a scenario is to differ from its file, as one frozen value.

The command line and the Python API each build one, and the loader applies it in this order:

1. ``protocol``.
2. ``settings``, of which the last wins.
3. ``validators``.
4. ``faults`` and ``limits``.
5. The ``settings`` of one validator, observer or fault, such as ``faults[0].at``. They come this
   late so that they can change what steps 3 and 4 have added.
6. ``load``, except for the fields that a setting names.
"""

from collections.abc import Iterable
from enum import Flag, auto
from typing import Final

import msgspec
from msgspec.structs import astuple, replace

from scenarios.syntax.overrides import Setting, parse_setting

SANDBOX: Final = "sandbox"
"""The shipped market for runs that name no scenario."""
PROTOCOL_PATH: Final = "consensus.protocol"


class Purpose(Flag):
    """The purpose of loading a scenario. A live run can get typed commands, so these combine."""

    RUN = 0
    SWEEP = auto()
    """Random faults will be added, so a shipped scenario's time to recover is not required."""
    SEARCH = auto()
    """A search for capacity will change a setting, and the length of the load."""
    LIVE = auto()
    """The user will watch the run, which is made long enough to try things."""
    TYPED = auto()
    """The user has typed a command into the dashboard, so shipped expectations are dropped."""


class Wording(msgspec.Struct, frozen=True):
    """What the loader's errors and notes call each change: the user's option or argument."""

    setting: str = "--set"
    """The syntax of a setting is named after this option wherever it is used."""
    validators: str = "validators"
    fault: str = "fault"
    limit: str = "limit"
    rate: str = "rate"
    duration: str = "duration"
    stage: str = "stage"

    def by_hand(self) -> list[str]:
        """The names of the *changes by hand*, which are all except settings and limits."""
        return [name for name in astuple(self) if name not in (self.setting, self.limit)]


class LoadChange(msgspec.Struct, frozen=True):
    """The new shape of the first workload that has a rate, in the user's notation."""

    rate: str | None = None
    duration: str | None = None
    stages: tuple[str, ...] = ()
    """Each is a length and a rate, such as "20s:100". They replace ``rate`` and ``duration``."""

    def __bool__(self) -> bool:
        return self != LoadChange()


class Changes(msgspec.Struct, frozen=True):
    """The changes to a scenario; the module's docstring has their order."""

    settings: tuple[Setting, ...] = ()
    protocol: str | None = None
    validators: int | None = None
    """The number of validators. Unlike the setting, it keeps their names, roles and cities."""
    faults: tuple[str, ...] = ()
    """The faults to add, each as a line such as "crash v1 at=5s"."""
    load: LoadChange = LoadChange()
    limits: tuple[str, ...] = ()
    """The expectations to add, such as "p99 < 1s"."""
    wording: Wording = Wording()

    @staticmethod
    def of(given: Overrides) -> Changes:
        """Return ``given`` as a ``Changes``. A text is a setting, written as ``PATH=VALUE``."""
        if isinstance(given, Changes):
            return given
        return Changes(tuple(parse_setting(it) if isinstance(it, str) else it for it in given))

    def with_settings(self, settings: Iterable[str | Setting]) -> Changes:
        """Add settings that win over all of these changes, as a study does for each of its runs.
        One that replaces all validators or all faults thus also undoes the change to them."""
        added = Changes.of(settings).settings
        fields = {setting.field for setting in added}
        return replace(
            self,
            settings=(*self.settings, *added),
            validators=None if "validators" in fields else self.validators,
            faults=() if "faults" in fields else self.faults,
        )

    def all_settings(self) -> tuple[Setting, ...]:
        """The settings, after the one that ``protocol`` stands for."""
        if self.protocol is None:
            return self.settings
        return (parse_setting(f"{PROTOCOL_PATH}={self.protocol}"), *self.settings)

    def named_texts(self) -> list[tuple[str, str]]:
        """Each change as the user's name for it, and the text of its value."""
        load, wording = self.load, self.wording
        given = [
            (wording.rate, load.rate),
            (wording.duration, load.duration),
            *((wording.stage, stage) for stage in load.stages),
            (wording.validators, self.validators),
            *((wording.fault, line) for line in self.faults),
            *((wording.limit, limit) for limit in self.limits),
            *((wording.setting, setting.text) for setting in self.all_settings()),
        ]
        return [(name, str(value)) for name, value in given if value is not None]

    def early_and_late_settings(self) -> tuple[list[Setting], list[Setting]]:
        """The settings of steps 1 and 2, and those of step 5."""
        early: list[Setting] = []
        late: list[Setting] = []
        for setting in self.all_settings():
            if setting.field.startswith(("validators[", "observers[", "faults[")):
                late.append(setting)
            else:
                early.append(setting)
                # The last wins, so a whole list undoes the earlier settings of its entries.
                late = [entry for entry in late if not entry.field.startswith(f"{setting.field}[")]
        return early, late


type Overrides = Changes | Iterable[str | Setting]
"""A ``Changes``, or only its settings."""

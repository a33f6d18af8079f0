"""Tracks which view a PBFT replica is in, and writes each change to its vote log on disk.

A view is *pending* from the replica's VIEW-CHANGE until it accepts the NEW-VIEW, and *active* from
then on. Only this module changes these fields of ``Core``, the replica's shared state: ``view``,
``active``, and ``slot_view``, which is the last view entered and lags behind a pending ``view``.
It implements rules 12, 15 and 23 of ``README.md`` in this folder.
"""

from typing import Final

from consensus.pbft.core import Core
from consensus.records import NewViewRecord, ViewChangeRecord
from consensus.types import View


class CurrentView:
    """Leaves and enters views, and keeps the vote log records of the latest transitions."""

    def __init__(self, core: Core) -> None:
        self.core: Final = core
        self.left: ViewChangeRecord | None = None
        """The last VIEW-CHANGE signed here, until its view or a higher one is entered."""
        self.began: NewViewRecord | None = None
        """The NEW-VIEW of the last view entered; None in view 0 of an epoch."""

    def leave(self, record: ViewChangeRecord) -> None:
        """Persist a VIEW-CHANGE and stop taking part in lower views."""
        core = self.core
        self._leave(record)
        # Drop the NEW-VIEWs of lower views, and the VIEW-CHANGEs up to the last view entered. The
        # replica has collected the latter again if a crash made that view pending again.
        core.entrance.forget(core.view - 1)
        core.views.forget(core.slot_view)
        core.timeouts.view_left()
        core.normal.view_left()
        core.persist(record)

    def enter(self, record: NewViewRecord) -> None:
        """Enter the view of this NEW-VIEW. The caller then handles its re-proposals."""
        core = self.core
        if core.active:
            core.normal.view_left()
        self._enter(record)
        core.entrance.forget(core.view)
        core.views.forget(core.view)
        if record.new_view.sender != core.id:  # its author persisted it before sending it
            core.persist(record)

    def enter_epoch(self, view: View = 0) -> None:
        """Begin the first view of a new epoch, that is, of a new validator set (rule 27)."""
        core = self.core
        core.view = core.slot_view = view
        core.active = True
        self.left = self.began = None

    def restore(self, record: ViewChangeRecord | NewViewRecord) -> None:
        """Restore the view and the sign guard from a vote log record at boot."""
        core = self.core
        # Asking the sign guard about a message also records it there, so that the guard refuses a
        # conflicting message later.
        if isinstance(record, ViewChangeRecord):
            self._leave(record)
            core.guard.allows(record.view_change)
            return
        self._enter(record)
        if record.new_view.sender == core.id:
            core.guard.allows(record.new_view)
            for proposal in record.new_view.pre_prepares:
                core.guard.allows(proposal)

    def restore_unfinished(self) -> None:
        """Mark the view as pending again, because a crash interrupted entering it."""
        self.core.active = False

    def _leave(self, record: ViewChangeRecord) -> None:
        core, message = self.core, record.view_change
        core.view, core.active = message.view, False
        core.views.received[core.id] = message
        self.left = record

    def _enter(self, record: NewViewRecord) -> None:
        core, view = self.core, record.new_view.view
        core.view = core.slot_view = view
        core.active = True
        self.began, self.left = record, None
        for slot in core.slots.values():
            slot.reset(view)

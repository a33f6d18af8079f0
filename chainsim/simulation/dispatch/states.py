"""The states of a *step* (planned transaction), and the transitions between them.

::

    planned ──> held ──> sent ──> done
                 ^         │ refused because a deferred step is missing
                 └─ parked ┘

The *dispatcher* hands each step to its client when the step's turn has come. Steps that must keep
their order stand in the same *queue*.

- ``planned``: the dispatcher has not queued the step yet.
- ``held``: the step is due, and waits for others.
- ``sent``: its client has it.
- ``parked``: the ledger has refused it, and it is out of the queues until the cause may be gone.
- ``done``: it has its last result, or was dropped. No transition leads out of this state.

An *unordered* step (``wait = false``) stands in no queue, so it is never held or parked. It may
still wait because of its *verb*, the scenario's action that it belongs to, but then keeps its
state.

Being *deferred* is not a state, but a mark (``DispatchStep.absent``) on an unfinished step: later
steps go on without it, because it depends on an unresponsive client.

A state changes only through ``DispatchStep.become``, which asserts that ``TRANSITIONS`` allows it.
"""

from typing import Final, Literal

StepState = Literal["planned", "held", "sent", "parked", "done"]

TRANSITIONS: Final[dict[tuple[StepState, StepState], str]] = {
    ("planned", "held"): "it is due",
    ("planned", "sent"): "it is unordered, and waits for nothing",
    ("planned", "done"): "it is unordered, and its verb has failed or doesn't need it",
    ("held", "sent"): "it waits for nothing, and its client has room",
    ("held", "parked"): "its turn has come, but not the funds that it lacked",
    ("held", "done"): "it is dropped, or the funds that it lacked can't come any more",
    ("sent", "held"): "it was refused, and the cause may be gone already",
    ("sent", "sent"): "it is unordered, and the ledger changed while it was under way",
    ("sent", "parked"): "it was refused for lack of a deferred step",
    ("sent", "done"): "it has succeeded, or gets no further attempt",
    ("parked", "held"): "the step that it lacked has succeeded, or money has come",
    ("parked", "parked"): "the step that it lacked has failed, but another may still help",
    ("parked", "done"): "no deferred step can help it any more",
}
"""(from, to) -> when a step takes that transition."""

QUEUED: Final[tuple[StepState, ...]] = ("held", "sent")
"""The states in which a step stands in its queues, so that later steps wait for it."""

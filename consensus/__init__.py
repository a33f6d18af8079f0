"""Sans-IO consensus protocols. Start here.

Reading order:

1. ``types``: the committee and the arithmetic of quorums.
2. ``messages``, ``encoding``, ``crypto``: the messages, their bytes and their signatures.
3. ``events`` and ``effects``: the inputs and outputs of a replica. A host must carry out effects in
   their order.
4. ``protocol``: the interface of a protocol, and the table of those that exist.
5. ``misbehaviour`` and ``accountability``: kinds of misbehaviour, their proofs, and who
   caused a fork.
6. ``pbft``: Castro and Liskov's protocol, with its theory of operation. ``raft`` is the shortest
   protocol, and tolerates only crashes.

This package uses no ledger, clock, network, file or random number.
"""

from consensus import _compat  # noqa: F401

"""Replica components that all protocols share.

A protocol assigns batches to sequence numbers and proves each decision with a certificate. This
package provides the rest of a replica. Rule numbers are those of ``consensus/pbft/README.md``.

- ``replica``: event dispatch
- ``reception``: the hook that sees each message, and the reports of messages' outcomes
- ``core``: shared state and effects
- ``signatures``: keys, signing, and the checks of signatures and proofs
- ``protocol_hooks``: the methods that a protocol implements
- ``states``: the flags of a replica, their transitions, and what each allows
- ``log``: the entries that tests and variants read as ``replica.log``
- ``ballot``: vote counting (rules 2 and 32)
- ``pacing``: flow control for proposals (rule 7)
- ``future``: the buffer for early messages (rule 32)
- ``discards``: the kept messages that have left their buffers unhandled
- ``requests``: admission and forwarding of client requests (rules 3 and 21)
- ``submitter``: batching of client requests for Raft and external protocols
- ``execution``: in-order execution of decided batches (rule 6)
- ``checkpoints``: CHECKPOINTs, the low watermark and log compaction (rules 9 to 11)
- ``catch_up``: STATUS, resends, and catching up by certified batches (rules 16 and 17)
- ``block_feed``: sending certified batches faster than the chain grows (rule 17)
- ``back_off``: fewer STATUS on an idle network (rule 17)
- ``state_transfer``: fetching a state instead of its blocks (rule 22)
- ``backlog``: fetching the blocks after such a state (rule 22)
- ``sources``: which member is asked for which piece or block (rule 22)
- ``leases``: the history that is retained for peers that catch up (rule 22)
- ``membership``: reconfiguration, and messages across epochs (rules 27 to 29)
- ``newcomers``: sending a future member the end of the epoch (rule 28)
- ``recovery``: booting from the disk (rules 23 to 26)
- ``timeouts``: bounds on time-outs
- ``answers``: rate limits on responses (rule 32)
- ``self_checks``: invariants and memory bounds, which the simulator checks between events
- ``waits``: marks the stall diagnosis of an idle replica
"""

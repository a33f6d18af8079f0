"""Raft for a fixed set of validators, with etcd's refinements: theory of operation.

Sources: Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm" (2014), and
Ongaro's dissertation (2014). Rule numbers are those of ``consensus/raft/README.md``.

**The problem.** n validators must execute the same blocks in the same order. Any of them may crash
and restart, but none lies. Progress needs a majority, and any two majorities share a validator.

**Terms** (``core``; rules 1 to 3). Time is divided into numbered terms, each with at most one
leader. Every message carries its sender's term, and the higher term wins, except in a pre-vote.

**Elections** (``election``; rules 4 to 9). A validator votes once per term, and only for a
candidate whose log is at least as new as its own::

    follower --time-out--> pre-candidate --a majority would vote--> candidate --it did--> leader
        ^                                                                                   |
        +--------------------- a higher term, or no answers from a majority ----------------+

**Replication** (``leader``, ``follower``; rules 10 to 16). The leader only appends to its log, and
makes the other logs equal to it. Entry i becomes block i::

    client      leader              followers
      | request   |                     |     to all validators; the leader makes a batch
      |---------->| append-entries      |     "after entry i of term t, store these"
      |           |-------------------->|     the leader writes its own copy meanwhile
      |           |<--- append-reply ---|     stored by a majority: committed
      |<-- reply -|-- append-entries -->|     the new commit index; followers execute and reply too

**Why it is safe.** A committed entry is on a majority, so every later leader needs the vote of a
validator that has it. That validator refuses a candidate with an older log. This argument holds
only for an entry that reached the majority in its own term; earlier entries are committed with it
(rule 14, the paper's figure 8).

**Differences from etcd.** Pre-vote is always on, the first validator is the first leader, and no
snapshots are sent. A leader whose disk has stalled stays, as long as a majority of followers store
the entries; etcd's leader waits for its own disk, and is replaced.

``log`` is the durable state, ``replica`` routes events, ``messages`` has the wire format, and
``claims`` reports the steps of the safety argument, so that a run's checks can verify them (rule
19).
"""

"""Castro and Liskov's PBFT, the signed-message variant: theory of operation.

Sources: Castro & Liskov, OSDI '99 and TOCS '02; Castro's thesis. Rule numbers are those of
``consensus/pbft/README.md``.

**The problem.** n validators, of which at most f = floor((n-1)/3) are Byzantine, must execute the
same batches in the same order. A decision needs Q = ceil((n+f+1)/2) votes: two sets of Q
validators share at least f+1, hence an honest one, so two decisions can't contradict each other
(rule 1). A statement of W = f+1 validators has at least one honest author.

**Views.** In view v the validator v mod n is the primary and proposes. Every other one is a
backup. If the primary doesn't bring a client's request to execution in time, the backups move
to the next view.

**Normal case** (``requests``, ``proposing``, ``normal_case``, ``slot``; rules 3 to 8)::

    client      primary         backups
      | request    |               |
      |----------->| pre-prepare   |   "in view v, slot n is batch d"
      |            |-------------->|
      |            |<-- prepare -->|   "I accepted d at (v, n)": Q-1 of them and the
      |            |               |    PRE-PREPARE make a prepared certificate; no other
      |            |               |    digest can have one in this view
      |            |<-- commit --->|   "d is prepared here": Q of them decide; a quorum
      |            |               |    holds certificates, so every later view knows d
      |<-- reply --|-- reply ------|   after execution; the client accepts f+1 equal ones

**Checkpoints** (``checkpoints``; rules 9 to 11). Every K slots a replica signs a digest of its
state. Q alike make it stable: the low watermark h moves there, the log below is dropped, and
slots up to H = h + L may be proposed.

**View change** (``view_change``, ``new_view``, ``view_entrance``, ``current_view``; rules 12 to 16,
19). A replica that gives up on view v signs VIEW-CHANGE(v+1) with its stable checkpoint C and, for
each slot above it, the prepared certificate of the highest view (P). From Q of those the new
primary computes what its view must start with: for each slot the digest of the highest certificate,
or null. The result depends only on the VIEW-CHANGEs, so backups check a NEW-VIEW by
computing it again. A decided slot has a prepared certificate at Q replicas. Any Q VIEW-CHANGEs
include one of an honest replica among them, so the decision survives.

**Timers** (``timeouts``; rules 18 and 20) matter only for liveness. Each client's oldest waiting
request has a deadline. If a new view executes nothing in time, the next view change follows, with
doubled time-outs.

**Retransmission and catching up** (``catch_up``; rules 16 and 17). Replicas report their progress
in STATUS messages, and peers resend what is missing. Decided batches are sent with their commit
certificates, so the receiver can check them and needn't trust the sender.

**State transfer** (``state_transfer``; rule 22). Old batches are dropped. A replica that is behind
by more than a window fetches the state at a checkpoint instead. W matching CHECKPOINTs are enough
to start, Q to adopt it. Their digest covers header, reply table and epoch, and the header covers
the state. So each piece can be checked when it arrives, and a replica that sent a wrong one isn't
asked again::

    r3 (lags)        r0              r1              r2
      | STATUS         |               |               |    "I executed 29"
      |<- STATE-PROOF -|               |               |    225: Q CHECKPOINTs and their state
      |- FETCH-STATE ->|-------------->|-------------->|    header, replies, what differs
      |<-- STATE ------|<- junk -------|<-- STATE -----|    wrong: r1 isn't asked again
      | install: one record, state, replies and epoch; h = 225; only now it votes

A replica whose own state differs from the one that a quorum signed (rule 11) does the same, and
never votes again. Replicas see the ledger only through ``StateStore``. The validator keeps the
last stable states as trees that share unchanged parts, so it sends and writes only differences.

**Durability** (``recovery``, ``sign_guard``; rules 23 and 24). A replica persists what a message
promises before it sends the message; the order of effects ensures that. After a crash it learns
from its log what it signed, and the guard refuses to sign a contradiction.

**Membership** (``membership``, ``configurations``; rules 26 to 29). A change of the
committee is ordered like any request. If block c contains it, it takes effect after B, the first
checkpoint behind all slots that the old committee may already have in progress. The primary fills
the slots up to B with null batches. CHECKPOINT(B), signed by a quorum of the old committee, names
the new one and ends the epoch. The next epoch begins in view 0 with h = B and an empty log. A node
that knows the first committee can follow these checkpoints to the newest, without any block::

        slots    … c ········· B | B+1 …
        decided by  epoch e      | epoch e+1
                 change ordered  ^ CHECKPOINT(B) stable: everybody switches

``replica`` only routes events to these modules; ``core`` is the state that they share.
``waits`` describes what a stalled replica needs, and ``invariants`` what holds between events.
``overdue`` says when a timer must end the view.
"""

package main

import (
	"fmt"
	"io"
	"log"
	"math/rand"

	"go.etcd.io/etcd/raft"
	pb "go.etcd.io/etcd/raft/raftpb"
)

const (
	electionTicks  = 30
	heartbeatTicks = 10
)

// record is one atomic write: what a Ready asks to store, each part in protobuf.
type record struct {
	Snapshot []byte   `json:"snapshot,omitempty"`
	Entries  [][]byte `json:"entries,omitempty"`
	State    []byte   `json:"state,omitempty"`
}

// node is one instance. Raft's ids are the positions in peers, from 1.
type node struct {
	raw     *raft.RawNode
	storage *raft.MemoryStorage
	random  *rand.Rand
	peers   []string
	members pb.ConfState
	applied uint64
	syncing *raft.Ready // the Ready whose writes aren't durable yet
	term    uint64
	leader  uint64
	tickUs  int64
	lastUs  int64             // the time of the last tick
	dueUs   int64             // the expiry of the running timer; 0 if none runs
	singly  int64             // the number of further ticks that each get a timer
	down    map[uint64]bool   // the peers whose connection is reset
	sending map[uint64]uint64 // by peer, the index of a snapshot under way
	effects []effect
}

// storage supplies the fixed membership, so that the log needs no configuration entries.
type storage struct {
	*raft.MemoryStorage
	members pb.ConfState
}

func (s storage) InitialState() (pb.HardState, pb.ConfState, error) {
	state, _, err := s.MemoryStorage.InitialState()
	return state, s.members, err
}

func boot(e *event) *node {
	n := &node{
		storage: raft.NewMemoryStorage(),
		random:  rand.New(rand.NewSource(e.Seed)),
		peers:   e.Peers,
		tickUs:  (e.TimeoutUs + 2*electionTicks - 1) / (2 * electionTicks),
		lastUs:  e.NowUs,
		down:    map[uint64]bool{},
		sending: map[uint64]uint64{},
	}
	for position := range e.Peers {
		n.members.Voters = append(n.members.Voters, uint64(position+1))
	}
	for _, stored := range e.Disk {
		n.load(stored)
	}
	snapshot, _ := n.storage.Snapshot()
	n.adopt(snapshot)
	n.claimRestored()
	useRandom(n.random)
	var err error
	n.raw, err = raft.NewRawNode(&raft.Config{
		ID:              n.number(e.ID.(string)),
		ElectionTick:    electionTicks,
		HeartbeatTick:   heartbeatTicks,
		Storage:         storage{n.storage, n.members},
		Applied:         n.applied,
		MaxSizePerMsg:   1 << 20,
		MaxInflightMsgs: 256,
		CheckQuorum:     true,
		PreVote:         true,
		Logger:          &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
	})
	must(err)
	return n
}

func (n *node) number(peer string) uint64 {
	for position, name := range n.peers {
		if name == peer {
			return uint64(position + 1)
		}
	}
	panic("unknown peer " + peer)
}

func (n *node) emit(e effect) { n.effects = append(n.effects, e) }

func (n *node) handle(e *event) []effect {
	useRandom(n.random)
	n.tick(e.NowUs)
	switch e.Type {
	case "timer":
		n.dueUs = 0
	case "receive":
		var message pb.Message
		must(message.Unmarshal(e.Data))
		n.receive(message)
	case "submit":
		_ = n.raw.Propose([]byte(e.Token)) // chainsim submits dropped requests again
	case "link":
		n.linkChanged(n.number(e.Peer), e.Up)
	case "synced":
		ready := *n.syncing
		n.syncing = nil
		n.finish(ready)
	}
	for n.syncing == nil && n.raw.HasReady() {
		n.begin(n.raw.Ready())
	}
	ticks := ticksUntilDue(n.raw)
	if n.singly > 0 {
		ticks = 1
	}
	if dueUs := n.lastUs + ticks*n.tickUs; dueUs != n.dueUs {
		n.dueUs = dueUs
		n.emit(effect{Type: "timer", Name: "tick", AfterUs: dueUs - e.NowUs})
	}
	effects := append([]effect{}, n.effects...)
	n.effects = nil
	return effects
}

// tick makes up for the ticks since the last event. An overdue timer means that the node was
// paused; like Go's ticker, it then keeps one tick. As that also drops the ticks between the last
// event and the pause, a node that was late counts its next ticks singly.
func (n *node) tick(nowUs int64) {
	if nowUs < n.lastUs { // the clock was set back
		n.lastUs = nowUs
	}
	ticks := (nowUs - n.lastUs) / n.tickUs
	n.lastUs += ticks * n.tickUs
	n.singly -= ticks
	if n.dueUs != 0 && nowUs >= n.dueUs+n.tickUs {
		ticks, n.singly = 1, electionTicks
	}
	for ; ticks > 0; ticks-- {
		n.raw.Tick()
	}
}

// begin writes what a Ready asks to store. The rest waits for the sync, if raft needs one.
//
// As in etcd's server, a leader sends while it writes (Ongaro's dissertation, 10.2.1). Raft may
// count the leader's copy early, but a commit index leaves only in a later Ready, after the sync.
func (n *node) begin(ready raft.Ready) {
	status := n.raw.BasicStatus()
	if status.Term != n.term || status.Lead != n.leader {
		n.term, n.leader = status.Term, status.Lead
		named := effect{Type: "leader", Term: &status.Term}
		if n.leader != raft.None {
			named.ID = n.peers[n.leader-1]
		}
		n.emit(named)
	}
	stored := encode(ready.Snapshot, ready.Entries, ready.HardState)
	if stored.Snapshot != nil || stored.Entries != nil || stored.State != nil {
		n.emit(effect{Type: "write", Data: stored})
		n.load(stored)
	}
	if status.RaftState == raft.StateLeader || *sendBeforeSync {
		n.send(ready.Messages...)
		ready.Messages = nil
	}
	if ready.MustSync || stored.Snapshot != nil {
		n.syncing = &ready
		n.emit(effect{Type: "sync"})
	} else {
		n.finish(ready)
	}
}

func (n *node) finish(ready raft.Ready) {
	n.send(ready.Messages...)
	n.adopt(ready.Snapshot)
	for _, entry := range ready.CommittedEntries {
		n.applied = entry.Index
		digest := fmt.Sprint("term ", entry.Term)
		n.emit(effect{Type: "decide", Index: entry.Index, Token: string(entry.Data), Digest: digest})
	}
	n.raw.Advance(ready)
	first, _ := n.storage.FirstIndex()
	if *snapshotEvery > 0 && (n.applied+1-first)/2 >= *snapshotEvery {
		n.compact(n.applied - *snapshotEvery)
	}
}

func (n *node) adopt(snapshot pb.Snapshot) {
	if !raft.IsEmptySnap(snapshot) {
		n.applied = snapshot.Metadata.Index
		n.emit(effect{Type: "snapshot", Index: n.applied})
	}
}

// compact replaces the log up to index by a snapshot. The state is in chainsim, so it has no data.
func (n *node) compact(index uint64) {
	snapshot, err := n.storage.CreateSnapshot(index, &n.members, nil)
	must(err)
	must(n.storage.Compact(index))
	last, _ := n.storage.LastIndex()
	entries, _ := n.storage.Entries(index+1, last+1, 1<<62)
	state, _, _ := n.storage.InitialState()
	n.emit(effect{Type: "replace", Records: []record{encode(snapshot, entries, state)}})
}

func encode(snapshot pb.Snapshot, entries []pb.Entry, state pb.HardState) (stored record) {
	if !raft.IsEmptySnap(snapshot) {
		stored.Snapshot = marshal(&snapshot)
	}
	for position := range entries {
		stored.Entries = append(stored.Entries, marshal(&entries[position]))
	}
	if !raft.IsEmptyHardState(state) {
		stored.State = marshal(&state)
	}
	return stored
}

// load applies a record to raft's in-memory storage.
func (n *node) load(stored record) {
	if stored.Snapshot != nil {
		var snapshot pb.Snapshot
		must(snapshot.Unmarshal(stored.Snapshot))
		must(n.storage.ApplySnapshot(snapshot))
	}
	entries := make([]pb.Entry, len(stored.Entries))
	for position, data := range stored.Entries {
		must(entries[position].Unmarshal(data))
	}
	must(n.storage.Append(entries))
	if stored.State != nil {
		var state pb.HardState
		must(state.Unmarshal(stored.State))
		must(n.storage.SetHardState(state))
	}
}

func marshal(value interface{ Marshal() ([]byte, error) }) []byte {
	data, err := value.Marshal()
	must(err)
	return data
}

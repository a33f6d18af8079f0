package main

// Raft's promises, stated as claims (docs/reference/checks-and-claims.md). They read the storage,
// which has all that a Ready asked to store, and are emitted just before the message that makes the
// promise.

import (
	"fmt"

	pb "go.etcd.io/etcd/raft/raftpb"
)

func (n *node) claim(key string, rule string, value ...uint64) {
	n.emit(effect{Type: "claim", Key: key, Rule: rule, Value: value})
}

// claimSent states that a node votes once per term, and keeps the entries that it acknowledges.
func (n *node) claimSent(message pb.Message) {
	candidate := message.To
	switch {
	case message.Type == pb.MsgVote:
		candidate = message.From
		fallthrough
	case message.Type == pb.MsgVoteResp && !message.Reject:
		n.claim(fmt.Sprint("vote/", message.Term), "same", candidate)
		n.claim("voted", "grows", message.Term, 1)
	case message.Type == pb.MsgAppResp && !message.Reject && message.Index > 0:
		n.claim("stored", "grows", n.position()...)
	}
}

// claimRestored states that the disk has all that the messages of earlier instances promised.
func (n *node) claimRestored() {
	state, _, _ := n.storage.InitialState()
	votes := uint64(0)
	if state.Vote != 0 {
		votes = 1
	}
	n.claim("voted", "at-least", state.Term, votes)
	n.claim("stored", "at-least", n.position()...)
}

// position is the term and the index of its last entry, or 0. Older entries may be overwritten.
func (n *node) position() []uint64 {
	state, _, _ := n.storage.InitialState()
	last, _ := n.storage.LastIndex()
	if term, _ := n.storage.Term(last); term != state.Term {
		last = 0
	}
	return []uint64{state.Term, last}
}

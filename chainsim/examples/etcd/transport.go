package main

// Raft sends nothing else to a follower until it learns what became of that follower's snapshot.
// etcd learns it from the answer to an HTTP request. Here the answer is a MsgSnapStatus, which
// raft itself never sends, and a reset of the connection is the request's failure.

import (
	"go.etcd.io/etcd/raft"
	pb "go.etcd.io/etcd/raft/raftpb"
)

func (n *node) send(messages ...pb.Message) {
	for _, message := range messages {
		n.claimSent(message)
		n.emit(n.labelled(message))
		if message.Type == pb.MsgSnap {
			n.sending[message.To] = message.Snapshot.Metadata.Index
			if n.down[message.To] {
				n.reportSnapshot(message.To, raft.SnapshotFailure)
			}
		}
	}
}

// labelled returns the effect that sends a message, with its kind, term, index and tokens.
func (n *node) labelled(message pb.Message) effect {
	term, index := message.Term, message.Index
	if term == 0 { // a forwarded proposal has none
		term = n.term
	}
	if message.Type == pb.MsgSnap {
		index = message.Snapshot.Metadata.Index
	}
	sent := effect{Type: "send", To: n.peers[message.To-1], Data: marshal(&message)}
	sent.Kind, sent.Term, sent.Index = message.Type.String(), &term, index
	for _, entry := range message.Entries {
		sent.Tokens = append(sent.Tokens, string(entry.Data))
	}
	return sent
}

func (n *node) receive(message pb.Message) {
	if message.Type == pb.MsgSnapStatus {
		if n.sending[message.From] == message.Index {
			n.reportSnapshot(message.From, raft.SnapshotFinish)
		}
		return
	}
	_ = n.raw.Step(message) // an error means that raft dropped the message
	if message.Type == pb.MsgSnap {
		index := message.Snapshot.Metadata.Index
		n.send(pb.Message{Type: pb.MsgSnapStatus, From: message.To, To: message.From, Index: index})
	}
}

func (n *node) linkChanged(peer uint64, up bool) {
	n.down[peer] = !up
	if !up {
		n.raw.ReportUnreachable(peer)
	}
	n.reportSnapshot(peer, raft.SnapshotFailure) // a snapshot under way was on the old connection
}

func (n *node) reportSnapshot(peer uint64, status raft.SnapshotStatus) {
	if _, isSending := n.sending[peer]; isSending {
		delete(n.sending, peer)
		n.raw.ReportSnapshot(peer, status)
	}
}

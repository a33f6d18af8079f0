// An adapter that runs etcd's raft library under chainsim (docs/guides/any-language.md).
// This file has the line protocol; node.go drives raft, transport.go carries its messages, and
// claims.go states its promises.
//
// One timer covers all ticks until raft next acts. If it is overdue, the node was paused, and keeps
// one tick. A pause that ends before the timer is due goes unnoticed, so its ticks count.
//
// `make acceptance AREA=etcd` sweeps the adapter with and without its deliberate bug, which the
// option -send-before-sync enables.
package main

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"runtime"
)

var (
	sendBeforeSync = flag.Bool("send-before-sync", false, "a deliberate bug: votes and replies don't wait for the disk")
	snapshotEvery  = flag.Uint64("snapshot-every", 8, "entries between two log compactions; 0 for none")
)

type event struct {
	Type      string   `json:"type"`
	Instance  int      `json:"instance"`
	NowUs     int64    `json:"now_us"`
	ID        any      `json:"id"`
	Peers     []string `json:"peers"`
	Seed      int64    `json:"seed"`
	TimeoutUs int64    `json:"timeout_us"`
	Disk      []record `json:"disk"`
	Data      []byte   `json:"data"`
	Token     string   `json:"token"`
	Peer      string   `json:"peer"`
	Up        bool     `json:"up"`
}

type effect struct {
	Type    string   `json:"type"`
	To      string   `json:"to,omitempty"`
	Data    any      `json:"data,omitempty"`
	Kind    string   `json:"kind,omitempty"`
	Digest  string   `json:"digest,omitempty"`
	Term    *uint64  `json:"term,omitempty"`
	Index   uint64   `json:"index,omitempty"`
	Tokens  []string `json:"tokens,omitempty"`
	Token   string   `json:"token,omitempty"`
	Name    string   `json:"name,omitempty"`
	AfterUs int64    `json:"after_us,omitempty"`
	Records []record `json:"records,omitempty"`
	ID      string   `json:"id,omitempty"`
	Text    string   `json:"text,omitempty"`
	Key     string   `json:"key,omitempty"`
	Rule    string   `json:"rule,omitempty"`
	Value   []uint64 `json:"value,omitempty"`
}

var nodes = map[int]*node{}

func answer(e *event) (result any) {
	defer func() {
		if reason := recover(); reason != nil {
			result = []effect{{Type: "panic", Text: fmt.Sprint(reason)}}
		}
	}()
	switch e.Type {
	case "hello":
		return map[string]any{
			"version": 1, "fault_model": "crash", "links": "ordered",
			"features": []string{"leader", "reset"},
		}
	case "reset":
		nodes = map[int]*node{}
		return []effect{}
	case "stop":
		delete(nodes, e.Instance)
		return []effect{}
	case "boot":
		nodes[e.Instance] = boot(e)
	}
	return nodes[e.Instance].handle(e)
}

func main() {
	flag.Parse()
	runtime.GOMAXPROCS(1)
	in := json.NewDecoder(bufio.NewReader(os.Stdin))
	out := json.NewEncoder(os.Stdout)
	for in.More() {
		var e event
		if err := in.Decode(&e); err != nil {
			log.Fatal(err)
		}
		must(out.Encode(answer(&e)))
	}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

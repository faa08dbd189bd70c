//go:build integration

package object

// Three live nodes keep a table of 40 or 100 MB, which callers overwrite all the time. A fourth one joins.

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/live"
	"github.com/holdfast-io/holdfast/replica/raft"
)

const (
	largeRows     = 100_000
	largeRowBytes = 1000
	largeCallers  = 256
)

// loadedRows fills at least two intervals of snapshots. The log has then lost its first entries, so a new member needs the table.
var loadedRows = fulltest.Count[uint64](40_000, largeRows)

type (
	largeTable  map[uint64][]byte
	largeObject = Object[largeTable, largePut, struct{}]
)

type largePut struct {
	Key   uint64
	Value []byte
}

// largeNode runs functions on its object. Its callers put the next row as soon as they have a reply.
type largeNode struct {
	*live.Node[func(*largeObject)]
	t    *testing.T
	puts atomic.Uint64 // with a reply
	stop atomic.Bool
	idle atomic.Int64 // callers that have stopped
}

func startLargeNode(t *testing.T, config live.Config) *largeNode {
	n := &largeNode{t: t}
	put := func(table *largeTable, p largePut) struct{} {
		if *table == nil {
			*table = largeTable{}
		}
		(*table)[p.Key] = p.Value
		return struct{}{}
	}
	system := replica.NewSystem(func(c *replica.Context, _ func(struct{})) (o *largeObject) {
		// A caller must not ask while its reply is being delivered, so a timer does that.
		var answered []Reply[struct{}]
		var serial uint64
		next := replica.NewTimer(c.In("callers"), func() {
			for _, r := range answered {
				serial++
				value := binary.BigEndian.AppendUint64(make([]byte, largeRowBytes-8), serial)
				o.Ask(Request[largePut]{Client: r.Client, Number: r.Number + 1, Command: largePut{serial % loadedRows, value}})
			}
			answered = nil
		})
		return New(c.In("table"), put, put, func(r Reply[struct{}]) {
			c.Check(r.Error == "", "%s", r.Error)
			n.puts.Add(1)
			if n.stop.Load() {
				n.idle.Add(1)
				return
			}
			answered = append(answered, r)
			next.Set(0)
		})
	}, func(o *largeObject, do func(*largeObject)) { do(o) })

	config.Dir, config.Nodes, config.Introductions = t.TempDir(), []replica.ID{1, 2, 3}, true
	config.Logger = slog.New(slog.DiscardHandler)
	var err error
	if n.Node, err = live.Start(system, config, func(struct{}) {}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	})
	return n
}

// do runs a function on the node's goroutine, and stops the test if the node has stopped.
func (n *largeNode) do(f func(*largeObject)) {
	n.t.Helper()
	done := make(chan struct{})
	_ = n.Ask(context.Background(), func(o *largeObject) { // fails only after a stop
		f(o)
		close(done)
	})
	select {
	case <-done:
	case <-n.Done():
		n.t.Fatal(n.Err())
	}
}

func (n *largeNode) status() (s raft.Status) {
	n.do(func(o *largeObject) { s = o.Status() })
	return s
}

func (n *largeNode) digest() (text string) {
	n.do(func(o *largeObject) {
		table, hash, size := *o.Value(), sha256.New(), 0
		for key := range loadedRows {
			hash.Write(table[key])
			size += len(table[key])
		}
		text = fmt.Sprintf("%d bytes with the hash %x", size, hash.Sum(nil))
	})
	return text
}

func TestMemberJoinsALargeTableUnderLoad(t *testing.T) {
	fulltest.Drill(t)
	configs, peers := make([]live.Config, 3), map[replica.ID]string{}
	for i := range configs {
		configs[i] = live.Config{Self: replica.ID(i + 1), Peers: peers, Listener: livetest.Listen(t)}
		peers[configs[i].Self] = configs[i].Listener.Addr().String()
	}
	var nodes []*largeNode
	for _, config := range configs {
		nodes = append(nodes, startLargeNode(t, config))
	}
	loaded := nodes[0]
	loaded.do(func(o *largeObject) {
		for i := range largeCallers {
			o.Ask(Request[largePut]{Client: fmt.Sprint("caller", i), Number: 1})
		}
	})
	for _, goal := range []uint64{loadedRows / 2, loadedRows + largeCallers} {
		livetest.Eventually(t, fmt.Sprint(goal, " puts"), func() bool { return loaded.puts.Load() > goal })
	}

	listener := livetest.Listen(t)
	member := raft.Member{ID: 4, Role: raft.Voter, Address: listener.Addr().String()}
	all := map[replica.ID]string{1: peers[1], 2: peers[2], 3: peers[3], 4: member.Address}
	joiner := startLargeNode(t, live.Config{Self: 4, Peers: all, Listener: listener})
	began, putsBefore, termBefore := time.Now(), loaded.puts.Load(), loaded.status().Term
	livetest.Eventually(t, "a fourth voter", func() bool {
		for _, n := range nodes {
			n.do(func(o *largeObject) { _ = o.Change(member) }) // only the leader accepts it
		}
		return joiner.status().Role == raft.Voter
	})
	during := loaded.puts.Load() - putsBefore
	t.Logf("the member votes after %v, %d puts and %d new terms", time.Since(began).Round(time.Millisecond), during, loaded.status().Term-termBefore)
	if during == 0 {
		t.Error("no put was answered while the member joined")
	}

	loaded.stop.Store(true)
	livetest.Eventually(t, "the last replies", func() bool { return loaded.idle.Load() == largeCallers })
	applied, want := loaded.status().Applied, loaded.digest()
	if size := fmt.Sprint(loadedRows*largeRowBytes, " bytes"); want[:len(size)] != size {
		t.Errorf("n1 has %s, want %s", want, size)
	}
	for i, n := range append(nodes, joiner) {
		livetest.Eventually(t, "all entries", func() bool { return n.status().Applied >= applied })
		if got := n.digest(); got != want {
			t.Errorf("n%d has %s, want %s", i+1, got, want)
		}
	}
}

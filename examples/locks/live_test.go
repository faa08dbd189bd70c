package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/replica/live"
	"github.com/holdfast-io/holdfast/replica/locks"
)

// terminal is the input and output of the command live.
type terminal struct {
	t      *testing.T
	input  io.Writer
	output livetest.Buffer
	stop   func()
}

func startNode(t *testing.T, args ...string) *terminal {
	ctx, cancel := context.WithCancel(t.Context())
	r, w := io.Pipe()
	n, ended := &terminal{t: t, input: w}, make(chan error, 1)
	go func() {
		ended <- live.Command(ctx, system, args, r, &n.output)
		r.Close()
	}()
	n.stop = sync.OnceFunc(func() {
		w.Close()
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(n.stop)
	return n
}

// ask types a line, and returns the next reply.
func (n *terminal) ask(format string, args ...any) (reply locks.Reply) {
	n.t.Helper()
	before, line := len(n.output.String()), fmt.Sprintf(format, args...)
	if _, err := fmt.Fprintln(n.input, line); err != nil {
		n.t.Fatal(err)
	}
	livetest.Eventually(n.t, "the reply to "+line, func() bool { return json.Unmarshal([]byte(n.output.String()[before:]), &reply) == nil })
	return reply
}

// TestReplacedNodesLoseNoLock deletes the directory of each first node in turn, so in the end only
// nodes that have joined have the locks.
func TestReplacedNodesLoseNoLock(t *testing.T) {
	dir, nodes, addresses := t.TempDir(), map[int]*terminal{}, map[int]string{}
	for id := 1; id <= 6; id++ {
		addresses[id] = livetest.FreeAddress(t)
	}
	start := func(id, lowest int) {
		peers := fmt.Sprintf("%d=%s,%s,%s", lowest, addresses[lowest], addresses[lowest+1], addresses[lowest+2])
		nodes[id] = startNode(t, "--id", fmt.Sprint(id), "--data", filepath.Join(dir, fmt.Sprint(id)), "--introductions", "--peers", peers)
	}
	change := func(member string) {
		livetest.Eventually(t, "the change "+member, func() bool {
			for _, n := range nodes {
				if n.ask(`{"Member":%s}`, member).Error == "" {
					return true
				}
			}
			return false
		})
	}
	for id := 1; id <= 3; id++ {
		start(id, 1)
	}
	const acquire = `{"Client":"c%d","Number":1,"Since":%d,"Command":{"Do":"acquire","Name":"lock%[1]d","Seconds":3600}}`
	since, held := nodes[1].ask(`{}`).Index, map[int]locks.Reply{}
	for lost := 1; lost <= 3; lost++ {
		held[lost] = nodes[lost].ask(acquire, lost, since)
		nodes[lost].stop()
		delete(nodes, lost)
		if err := os.RemoveAll(filepath.Join(dir, fmt.Sprint(lost))); err != nil {
			t.Fatal(err)
		}
		start(lost+3, lost+1)
		change(fmt.Sprintf(`{"ID":%d,"Role":"removed"}`, lost))
		change(fmt.Sprintf(`{"ID":%d,"Role":"voter","Address":%q}`, lost+3, addresses[lost+3]))
	}
	nodes[5].stop()
	start(5, 4)
	for id, n := range nodes {
		for i, want := range held {
			read, repeated := n.ask(`{"Command":{"Name":"lock%d"}}`, i), n.ask(acquire, i, since)
			if want.Result.Token == 0 || read.Result != want.Result || repeated != want {
				t.Errorf("n%d reads %+v and repeats %+v, want the lock of %+v", id, read, repeated, want)
			}
		}
	}
}

// The plain read at n2 ends with the first read of the wait, or later. So the wait sees the lock held.
func TestWaitingCandidateTakesOverFromALostLeader(t *testing.T) {
	peers := strings.Join([]string{livetest.FreeAddress(t), livetest.FreeAddress(t), livetest.FreeAddress(t)}, ",")
	nodes := map[int]*terminal{}
	for id := 1; id <= 3; id++ {
		nodes[id] = startNode(t, "--id", fmt.Sprint(id), "--data", t.TempDir(), "--peers", peers)
	}
	const acquire = `{"Client":%q,"Number":1,"Command":{"Do":"acquire","Name":"leader","Seconds":3600}}`
	first := nodes[1].ask(acquire, "ann").Result
	fmt.Fprintf(nodes[2].input, `{"Command":{"Name":"leader"},"Wait":{"Version":%d,"Seconds":3600}}`+"\n", first.Version)
	if got := nodes[2].ask(`{"Command":{"Name":"leader"}}`); got.Name != "" || got.Result != first {
		t.Fatalf("got %+v, want a plain read of %+v", got, first)
	}
	nodes[1].stop()
	nodes[3].ask(`{"Client":"ann","Number":2,"Command":{"Do":"release","Name":"leader","Token":%d}}`, first.Token)
	free := regexp.MustCompile(`{"Result":{},"Index":\d+,"Name":"leader"}`)
	livetest.Eventually(t, "the end of the wait", func() bool { return free.MatchString(nodes[2].output.String()) })
	if second := nodes[2].ask(acquire, "bob").Result; second.Refused != "" || second.Token <= first.Token {
		t.Errorf("got %+v, want a token above %d", second, first.Token)
	}
}

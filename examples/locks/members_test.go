package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/live"
	"github.com/holdfast-io/holdfast/replica/raft"
	"github.com/holdfast-io/holdfast/replica/sim"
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
func (n *terminal) ask(format string, args ...any) (reply Reply) {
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
		nodes[id] = startNode(t, "--id", fmt.Sprint(id), "--data", filepath.Join(dir, fmt.Sprint(id)), "--nodes", "1,2,3", "--introductions", "--peers", peers)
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
	since, held := nodes[1].ask(`{}`).Index, map[int]Reply{}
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

func TestChangesOfMembersAreChecked(t *testing.T) {
	w := sim.New(system, sim.Config{})
	added := w.Add()
	if err := w.Run(2 * time.Second); err != nil {
		t.Fatal(err)
	}
	if s := w.Root(added).(*Service).Status(); len(s.Members) > 0 {
		t.Errorf("a node that was not added has the members %v, want none", s.Members)
	}
	leader, got := w.Root(1).(*Service).Leader(), ""
	w.OnDeliver = func(_ replica.ID, r Reply) { got += fmt.Sprintf("%d members. %s\n", len(r.Status.Members), r.Error) }
	for _, step := range []struct {
		at     replica.ID
		member raft.Member
		want   string
	}{
		{leader%3 + 1, raft.Member{}, "3 members. \n"},
		{leader%3 + 1, raft.Member{ID: 3, Role: raft.Removed}, "ask the Leader"},
		{leader, raft.Member{ID: 4, Role: raft.Joining}, "invalid Role"},
		{leader, raft.Member{ID: 4, Role: raft.Voter}, "invalid Address"},
		{leader, raft.Member{ID: 4, Role: raft.Voter, Address: "d:1,e:1"}, "invalid Address"},
		{leader, raft.Member{ID: 4, Role: raft.Voter, Address: "d:1"}, "needs its key"},
		{leader, raft.Member{ID: 9, Role: raft.Removed}, "not a member"},
		{leader, raft.Member{ID: 4, Role: raft.Learner, Address: strings.Repeat("0", 64) + "@[::2]:1"}, "4 members. \n"},
		{leader, raft.Member{ID: 4, Role: raft.Voter}, "4 members. \n"},
		{leader, raft.Member{ID: 5, Role: raft.Voter, Address: "[::1]:1"}, ""}, // n5 never starts
		{leader, raft.Member{ID: 5, Role: raft.Voter, Address: "[::1]:2"}, "has the Address [::1]:1"},
		{leader, raft.Member{ID: 5, Role: raft.Removed}, "superseded the change of n5: see Status\n4 members. \n"},
		{leader, raft.Member{ID: 5, Role: raft.Voter, Address: "localhost:1"}, "not a new ID"},
		{leader, raft.Member{ID: leader, Role: raft.Removed}, "3 members. \n"},
	} {
		got = ""
		w.Ask(step.at, Request{Member: &step.member})
		if err := w.Run(time.Second); err != nil || !strings.Contains(got, step.want) || (got == "") != (step.want == "") {
			t.Fatalf("%+v: got %q, %v, want %q", step.member, got, err, step.want)
		}
	}
	w.OnDeliver = func(_ replica.ID, r Reply) { got = r.Error }
	w.Ask(leader, Request{})
	if err := w.Run(time.Second); err != nil || !strings.Contains(got, "was removed") {
		t.Errorf("a read at a removed node: got %q, %v, want an error", got, err)
	}
}

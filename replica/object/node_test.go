//go:build linux || darwin || windows

package object

// These tests run Nodes on the disk and over loopback. Package laws checks their histories through kills.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/live"
	"github.com/holdfast-io/holdfast/replica/raft"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// quick keeps elections short.
var quick = Config{Heartbeat: 10 * time.Millisecond}

type counterNode = Node[int, int, int]

func add(sum *int, n int) int {
	*sum += n
	return *sum
}

func total(sum *int, _ int) int { return *sum }

// networks returns the configurations of a group; element i is that of node i+1.
func networks(t *testing.T, size int) []live.Config {
	peers := map[replica.ID]string{}
	for id := range replica.ID(size) {
		peers[id+1] = livetest.FreeAddress(t)
	}
	var all []live.Config
	for id := range replica.ID(size) {
		all = append(all, live.Config{Self: id + 1, Peers: peers, Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
	}
	return all
}

func start[V, C, R any](t *testing.T, network live.Config, config Config, change, see func(*V, C) R) *Node[V, C, R] {
	t.Helper()
	n, err := Start(network, config, change, see)
	noError(t, err)
	t.Cleanup(func() { _ = n.Close() }) // some tests stop their nodes with an error
	return n
}

func startCounters(t *testing.T, group []live.Config) (nodes []*counterNode) {
	t.Helper()
	for _, network := range group {
		nodes = append(nodes, start(t, network, quick, add, total))
	}
	return nodes
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantResult checks the result of Do or Read.
func wantResult[C any, R comparable](t *testing.T, call func(context.Context, C) (R, error), command C, want R) {
	t.Helper()
	if got, err := call(t.Context(), command); got != want || err != nil {
		t.Fatalf("got %v and %v, want %v", got, err, want)
	}
}

// wantRefusal checks for an error which promises that nothing has run.
func wantRefusal(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) || errors.Is(err, ErrMayHaveRun) {
		t.Fatalf("got %v, want a refusal with %q", err, text)
	}
}

// inspect returns a fact about the inside of a node.
func inspect[T, V, C, R any](t *testing.T, n *Node[V, C, R], look func(*desk[V, C, R]) T) T {
	t.Helper()
	c := newCall[T]()
	fact, err := ask(t.Context(), n, c, func() { c.end(look(n.desk), nil) })
	noError(t, err)
	return fact
}

func awaitPending(t *testing.T, n *counterNode, count int) {
	t.Helper()
	livetest.Eventually(t, fmt.Sprint(count, " pending commands"), func() bool {
		return inspect(t, n, func(d *desk[int, int, int]) int { return len(d.object.pending) }) == count
	})
}

// leaderOf returns the index of a node that leads. It skips nodes that have stopped.
func leaderOf(t *testing.T, nodes []*counterNode) (index int) {
	t.Helper()
	livetest.Eventually(t, "a leader", func() bool {
		index = slices.IndexFunc(nodes, func(n *counterNode) bool {
			status, err := n.Status(t.Context())
			return err == nil && status.Leading
		})
		return index >= 0
	})
	return index
}

// changeAtLeader repeats a change while the leader moves.
func changeAtLeader(t *testing.T, nodes []*counterNode, m raft.Member) error {
	t.Helper()
	for {
		if err := nodes[leaderOf(t, nodes)].Change(t.Context(), m); !errors.Is(err, raft.ErrNotLeader) {
			return err
		}
	}
}

func TestMoreCallersThanTheWindowEachGetTheirOwnResult(t *testing.T) {
	t.Parallel()
	nodes := startCounters(t, networks(t, 3))
	results := make([]int, 2*pendingMax+100)

	var callers sync.WaitGroup
	for i := range results {
		callers.Go(func() {
			var err error
			if results[i], err = nodes[0].Do(t.Context(), 1); err != nil {
				t.Error(err)
			}
		})
	}
	callers.Wait()

	slices.Sort(results)
	for i, result := range results {
		if result != i+1 {
			t.Fatalf("result %d is %d, want each sum once", i+1, result)
		}
	}
	wantResult(t, nodes[2].Read, 0, len(results))
	if names := inspect(t, nodes[0], func(d *desk[int, int, int]) int { return len(d.object.names.byName) }); names > pendingMax {
		t.Errorf("the node has used %d names, want at most %d", names, pendingMax)
	}
}

func TestCommandsAndResultsShareNoMemoryWithTheValue(t *testing.T) {
	t.Parallel()
	overwrite := func(value *[]byte, command []byte) []byte {
		*value = append((*value)[:0], command...)
		return *value
	}
	n := start(t, networks(t, 1)[0], quick, overwrite, func(value *[]byte, _ []byte) []byte { return *value })
	text := func(b []byte, err error) []byte {
		noError(t, err)
		return b
	}

	first := text(n.Do(t.Context(), []byte("aaa")))
	seen := text(n.Read(t.Context(), nil))
	clear(text(n.Do(t.Context(), []byte("bbb"))))
	clear(text(n.Read(t.Context(), nil)))
	if last := text(n.Read(t.Context(), nil)); string(first) != "aaa" || string(seen) != "aaa" || string(last) != "bbb" {
		t.Errorf("got %q, %q and %q, want aaa, aaa and bbb", first, seen, last)
	}

	// The stored reply answers a repetition, after whichever commands of other clients.
	stored := inspect(t, n, func(d *desk[[]byte, []byte, []byte]) string {
		clear(*d.object.Value())
		return string(d.object.names.byName[d.idle[0].name].last.Result)
	})
	if stored != "bbb" {
		t.Errorf("the stored reply is %q, want bbb", stored)
	}
}

// fragile fails to encode or to decode.
type fragile struct{ Fails string }

func (f fragile) MarshalBinary() ([]byte, error) {
	if f.Fails == "encode" {
		return nil, errors.New("no encoding")
	}
	return []byte(f.Fails), nil
}

func (f *fragile) UnmarshalBinary(b []byte) error {
	if f.Fails = string(b); f.Fails == "decode" {
		return errors.New("no decoding")
	}
	return nil
}

func TestInvalidCommandsAreRefusedAndTheNodeGoesOn(t *testing.T) {
	t.Parallel()
	count := func(sum *int, _ fragile) int { return add(sum, 1) }
	n := start(t, networks(t, 1)[0], quick, count, func(sum *int, _ fragile) int { return *sum })

	for fails, want := range map[string]string{"encode": "no encoding", "decode": "no decoding", strings.Repeat("x", 64<<10): "at most 65536"} {
		_, err := n.Do(t.Context(), fragile{fails})
		wantRefusal(t, err, want)
	}

	wantResult(t, n.Do, fragile{}, 1)
}

type tree []tree

func treeOf(levels int) (t tree) {
	for range levels - 1 {
		t = tree{t}
	}
	return t
}

// takeSnapshot makes a node encode its state, as each change of members does.
func takeSnapshot[V, C, R any](t *testing.T, n *Node[V, C, R]) {
	t.Helper()
	noError(t, n.Change(t.Context(), raft.Member{ID: 2, Role: raft.Learner, Address: livetest.FreeAddress(t)}))
}

func TestDeepCommandIsRefusedOrFitsInASnapshot(t *testing.T) {
	t.Parallel()
	keep := func(value *tree, command tree) tree {
		*value = append(*value, command)
		return command
	}
	n := start(t, networks(t, 1)[0], quick, keep, keep)

	for _, levels := range []int{commandDepthMax + 1, 998, 1000, 1001} {
		_, err := n.Do(t.Context(), treeOf(levels))
		wantRefusal(t, err, "nested too deeply")
	}

	_, err := n.Do(t.Context(), treeOf(commandDepthMax))
	noError(t, err)
	takeSnapshot(t, n)
}

func TestDeepResultFitsInASnapshotOrStopsTheNodeBeforeItIsStored(t *testing.T) {
	t.Parallel()
	network := networks(t, 1)[0]
	grow := func(_ *int, levels int) tree { return treeOf(levels) }
	n := start(t, network, quick, grow, grow)

	_, err := n.Do(t.Context(), resultDepthMax)
	noError(t, err)
	takeSnapshot(t, n)

	if _, err := n.Do(t.Context(), resultDepthMax+1); !errors.Is(err, ErrMayHaveRun) {
		t.Errorf("got %v, want ErrMayHaveRun", err)
	}
	wantRefusal(t, n.Close(), "nested too deeply")
	_, err = start(t, network, quick, func(*int, int) tree { return nil }, grow).Do(t.Context(), 1)
	noError(t, err)
}

func TestLargestCommandsRunOnceAtALeaderAndAFollower(t *testing.T) {
	limit := fulltest.Count(1<<20, raft.EntryBytesMax)
	count := func(sum *int, _ []byte) int { return add(sum, 1) }
	var nodes []*Node[int, []byte, int]
	for _, network := range networks(t, 2) {
		config := Config{CommandBytesMax: limit, Heartbeat: time.Duration(fulltest.Count(20, 200)) * time.Millisecond}
		nodes = append(nodes, start(t, network, config, count, func(sum *int, _ []byte) int { return *sum }))
	}
	command := bytes.Repeat([]byte{1}, limit)

	_, err := nodes[0].Do(t.Context(), command)
	wantRefusal(t, err, "Config.CommandBytesMax")

	var callers sync.WaitGroup
	for i := range 4 {
		callers.Go(func() {
			if _, err := nodes[i%2].Do(t.Context(), command[:limit-envelopeBytes-4]); err != nil {
				t.Error(err)
			}
		})
	}
	callers.Wait()
	wantResult(t, nodes[1].Read, nil, 4)
}

func TestStartNamesItsMistakesAndClosesTheListener(t *testing.T) {
	t.Parallel()
	network := networks(t, 1)[0]
	network.Listener, network.Recording, network.Clients = livetest.Listen(t), io.Discard, []replica.ID{1}

	_, err := Start[int, struct{ hidden int }, int](network, Config{Heartbeat: 50, CommandBytesMax: raft.EntryBytesMax + 1}, nil, nil)

	for _, want := range []string{"Heartbeat is 50ns", "CommandBytesMax is 33554433", "hidden", "is nil", "Recording", "Clients"} {
		wantRefusal(t, err, want)
	}
	if network.Listener.Close() == nil {
		t.Error("the listener is open")
	}
}

func TestPanicInChangeStopsTheNodeUntilItIsCorrected(t *testing.T) {
	t.Parallel()
	network, log := networks(t, 1)[0], &livetest.Buffer{}
	network.Logger = slog.New(slog.NewTextHandler(log, nil))
	var stopped atomic.Bool
	config := quick
	config.Changed = func(s raft.Status) { stopped.Store(s.Members == nil) }
	n := start(t, network, config, func(sum *int, n int) int { return add(sum, n*n/n) }, total)
	wantResult(t, n.Do, 5, 5)

	_, err := n.Do(t.Context(), 0)

	if !errors.Is(err, ErrMayHaveRun) || !strings.Contains(err.Error(), "divide by zero") {
		t.Errorf("got %v, want ErrMayHaveRun with the panic", err)
	}
	_, err = n.Do(t.Context(), 1)
	wantRefusal(t, err, "divide by zero")
	wantRefusal(t, n.Close(), "divide by zero")
	livetest.Eventually(t, "the last status", stopped.Load)
	if !strings.Contains(log.String(), "node_test.go") {
		t.Errorf("the log lacks the stack: %s", log)
	}
	wantResult(t, start(t, network, quick, add, total).Do, 1, 6)
}

func TestPanicInSeeFailsOnlyItsRead(t *testing.T) {
	t.Parallel()
	n := start(t, networks(t, 1)[0], quick, add, func(sum *int, n int) int { return *sum / n })

	_, err := n.Read(t.Context(), 0)

	wantRefusal(t, err, "panic in see: runtime error: integer divide by zero")
	wantResult(t, n.Do, 6, 6)
	wantResult(t, n.Read, 2, 3)
}

func TestPanicInChangedStopsTheNode(t *testing.T) {
	t.Parallel()
	var stopped atomic.Bool
	changed := func(s raft.Status) {
		stopped.Store(s.Members == nil)
		panic("boom")
	}
	n := start(t, networks(t, 1)[0], Config{Changed: changed}, add, total)

	livetest.Eventually(t, "the last status", stopped.Load)

	wantRefusal(t, n.Close(), "panic in Config.Changed: boom")
}

func TestCallsFromChangeAndSeeGetAnErrorInsteadOfWaiting(t *testing.T) {
	t.Parallel()
	var n atomic.Pointer[counterNode]
	var callBack func(*int, int) int
	callBack = func(sum *int, depth int) (refusals int) {
		if depth > 0 {
			return callBack(sum, depth-1)
		}
		ctx, node := context.Background(), n.Load()
		_, doErr := node.Do(ctx, 0)
		_, readErr := node.Read(ctx, 0)
		_, statusErr := node.Status(ctx)
		for _, err := range []error{doErr, readErr, statusErr, node.HandOver(ctx), node.Change(ctx, raft.Member{}), node.Close()} {
			if errors.Is(err, errInsideStep) {
				refusals++
			}
		}
		return refusals
	}
	n.Store(start(t, networks(t, 1)[0], quick, callBack, callBack))

	wantResult(t, n.Load().Do, 0, 6)
	wantResult(t, n.Load().Read, 200, 6)
}

func TestChangedMayCallAndCloseItsNode(t *testing.T) {
	t.Parallel()
	started, ended := make(chan *counterNode, 1), make(chan error, 1)
	config := quick
	config.Changed = func(s raft.Status) {
		if s.Leading {
			n := <-started
			_, err := n.Do(t.Context(), 1)
			ended <- errors.Join(err, n.Close())
		}
	}

	started <- start(t, networks(t, 1)[0], config, add, total)

	noError(t, <-ended)
}

func TestSlowChangedDelaysNothingAndGetsTheLatestStatus(t *testing.T) {
	t.Parallel()
	statuses := make(chan raft.Status)
	config := quick
	config.Changed = func(s raft.Status) {
		select {
		case statuses <- s:
		case <-t.Context().Done():
		}
	}
	n := start(t, networks(t, 1)[0], config, add, total)

	for id := range replica.ID(3) {
		noError(t, n.Change(t.Context(), raft.Member{ID: id + 2, Role: raft.Learner, Address: livetest.FreeAddress(t)}))
	}

	if status := <-statuses; len(status.Members) < 4 {
		if status = <-statuses; len(status.Members) != 4 {
			t.Errorf("the second status has %d members, want 4", len(status.Members))
		}
	}
}

func TestCancelledCallsSayWhetherTheyMayHaveRunAndLeaveNothingBehind(t *testing.T) {
	t.Parallel()
	group := networks(t, 2)
	nodes := startCounters(t, group)
	n := nodes[0]
	wantResult(t, n.Do, 1, 1)
	noError(t, nodes[1].Close())

	// The first command takes the only name. The second one needs a read, and so a majority, for a new name.
	ctx, cancel := context.WithCancel(t.Context())
	proposed, unproposed := make(chan error), make(chan error)
	go func() { _, err := n.Do(ctx, 10); proposed <- err }()
	awaitPending(t, n, 1)
	go func() { _, err := n.Do(ctx, 100); unproposed <- err }()
	go func() { _, err := n.Read(ctx, 0); unproposed <- err }()
	readers := func(d *desk[int, int, int]) int { return len(d.reading) + len(d.unread) }
	livetest.Eventually(t, "two readers", func() bool { return inspect(t, n, readers) == 2 })
	cancel()

	if err := <-proposed; !errors.Is(err, ErrMayHaveRun) || !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want ErrMayHaveRun and context.Canceled", err)
	}
	wantRefusal(t, <-unproposed, "context canceled")
	wantRefusal(t, <-unproposed, "context canceled")
	livetest.Eventually(t, "an empty desk", func() bool {
		return inspect(t, n, func(d *desk[int, int, int]) int {
			return readers(d) + len(d.idle) + len(d.pending) + d.pendingBytes + len(d.object.pending) + len(d.window.slots)
		}) == 0
	})

	start(t, group[1], quick, add, total)
	if sum, err := n.Do(t.Context(), 1000); err != nil || (sum != 1001 && sum != 1011) {
		t.Errorf("got %d and %v, want 1001 or 1011", sum, err)
	}
}

func TestCloseEndsAllCallsAndARestartHasWhatTheyReported(t *testing.T) {
	t.Parallel()
	network := networks(t, 1)[0]
	var ran, mayHaveRun atomic.Int64
	for range fulltest.Count(3, 30) {
		n := start(t, network, quick, add, total)
		goal := ran.Load() + 500
		var callers sync.WaitGroup
		for range 200 {
			callers.Go(func() {
				_, err := n.Do(t.Context(), 1)
				for ; err == nil; _, err = n.Do(t.Context(), 1) {
					ran.Add(1)
				}
				if errors.Is(err, ErrMayHaveRun) {
					mayHaveRun.Add(1)
				}
				if !errors.Is(err, live.ErrClosed) {
					t.Errorf("got %v, want live.ErrClosed", err)
				}
			})
		}
		livetest.Eventually(t, "500 commands", func() bool { return ran.Load() >= goal })
		noError(t, errors.Join(n.Close(), n.Close()))
		callers.Wait()
	}

	sum, err := start(t, network, quick, add, total).Read(t.Context(), 0)

	if least, most := int(ran.Load()), int(ran.Load()+mayHaveRun.Load()); err != nil || sum < least || sum > most {
		t.Errorf("got %d and %v, want %d to %d", sum, err, least, most)
	}
}

func TestForgottenNamesAreReplacedAndExpiredCommandsAreNotRepeated(t *testing.T) {
	t.Parallel()
	n := startCounters(t, networks(t, 1))[0]
	forget := func(d *desk[int, int, int]) bool {
		d.object.names.limit = 1
		return d.object.makeRoom()
	}
	wantResult(t, n.Do, 1, 1)

	inspect(t, n, forget)
	wantResult(t, n.Do, 1, 2)

	// The name expires between the proposal of a command and its turn.
	c, err := n.encoder.newCall(1)
	noError(t, err)
	n.window.take(c.bytes, nil, nil)
	inspect(t, n, func(d *desk[int, int, int]) bool {
		d.do(c)
		return forget(d)
	})
	if _, err := await(t.Context(), n, c.call); !errors.Is(err, ErrMayHaveRun) {
		t.Errorf("got %v, want ErrMayHaveRun", err)
	}
	wantResult(t, n.Do, 1, 3)
}

func TestMemberIsReplacedAndTheRemovedOneRefusesCalls(t *testing.T) {
	t.Parallel()
	group := networks(t, 4)
	for i := range 3 {
		group[i].Peers = maps.Clone(group[i].Peers)
		delete(group[i].Peers, 4)
	}
	nodes := startCounters(t, group)
	wantResult(t, nodes[0].Do, 1, 1)

	newcomer := raft.Member{ID: 4, Role: raft.Voter, Address: group[3].Peers[4]}
	noError(t, changeAtLeader(t, nodes, newcomer))
	noError(t, changeAtLeader(t, nodes, newcomer))
	wantResult(t, nodes[3].Do, 1, 2)
	for want, m := range map[string]raft.Member{
		"invalid Role":    {ID: 5},
		"invalid Address": {ID: 5, Role: raft.Voter},
		"has the Address": {ID: 4, Role: raft.Voter, Address: livetest.FreeAddress(t)},
		"is not a member": {ID: 5, Role: raft.Removed},
	} {
		if err := changeAtLeader(t, nodes, m); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want %q", m, err, want)
		}
	}

	gone := leaderOf(t, nodes)
	noError(t, changeAtLeader(t, nodes, raft.Member{ID: group[gone].Self, Role: raft.Removed}))
	for restarts := range 2 {
		livetest.Eventually(t, "a refusal of reads", func() bool {
			_, err := nodes[gone].Read(t.Context(), 0)
			return err != nil
		})
		_, err := nodes[gone].Do(t.Context(), 100)
		wantRefusal(t, err, "this node was removed")
		if err := nodes[gone].Change(t.Context(), newcomer); !errors.Is(err, raft.ErrNotLeader) {
			t.Errorf("got %v, want raft.ErrNotLeader", err)
		}
		wantResult(t, nodes[(gone+1)%4].Do, 1, 3+restarts)
		noError(t, nodes[gone].Close())
		nodes[gone] = start(t, group[gone], quick, add, total)
	}
}

func TestFirstVoterKeepsItsAddress(t *testing.T) {
	t.Parallel()
	group := networks(t, 1)
	n := startCounters(t, group)[0]

	err := n.Change(t.Context(), raft.Member{ID: 1, Role: raft.Voter, Address: livetest.FreeAddress(t)})

	wantRefusal(t, err, "n1 has the Address "+group[0].Peers[1])
	noError(t, n.Change(t.Context(), raft.Member{ID: 1, Role: raft.Voter, Address: group[0].Peers[1]}))
	noError(t, n.Change(t.Context(), raft.Member{ID: 1, Role: raft.Voter}))
}

func TestHandOverMovesTheLeaderOrSaysWhyNot(t *testing.T) {
	t.Parallel()
	alone := startCounters(t, networks(t, 1))[0]
	wantResult(t, alone.Do, 1, 1)
	wantRefusal(t, alone.HandOver(t.Context()), "no other voter")

	var nodes []*counterNode
	for _, network := range networks(t, 3) {
		nodes = append(nodes, start(t, network, Config{}, add, total))
	}
	old := leaderOf(t, nodes)
	noError(t, nodes[old].HandOver(t.Context()))

	status, err := nodes[old].Status(t.Context())
	if err != nil || status.Leader == replica.ID(old+1) {
		t.Errorf("got %+v and %v, want another leader", status, err)
	}
	noError(t, nodes[old].HandOver(t.Context()))
	if err := nodes[old].Change(t.Context(), raft.Member{ID: 1, Role: raft.Voter}); !errors.Is(err, raft.ErrNotLeader) {
		t.Errorf("got %v, want raft.ErrNotLeader", err)
	}
}

func TestStartAndNewServeOneGroupAndOpenEachOthersData(t *testing.T) {
	t.Parallel()
	group := networks(t, 2)
	for round := range 3 {
		replies := make(chan Reply[int], 1)
		plain, err := live.Start(counters, group[round%2], func(r Reply[int]) { replies <- r })
		noError(t, err)
		n := start(t, group[1-round%2], Config{}, add, total)

		wantResult(t, n.Do, 1, 2*round+1)
		noError(t, plain.Ask(t.Context(), Request[int]{Client: "plain", Number: uint64(round + 1), Command: 1}))
		if r := <-replies; r.Result != 2*round+2 {
			t.Errorf("got %+v, want the result %d", r, 2*round+2)
		}

		noError(t, errors.Join(n.Close(), plain.Close()))
	}
}

func TestWindowHoldsItsBytesAndACancelledWaiterTakesNothing(t *testing.T) {
	w, cancelled := newWindow(), make(chan struct{})
	close(cancelled)

	if !w.take(windowBytes/2, nil, nil) || w.take(windowBytes/2+1, cancelled, nil) {
		t.Fatal("want room for half of the window, and not for more than the rest")
	}
	if !w.take(windowBytes/2, cancelled, nil) || w.take(1, nil, cancelled) {
		t.Fatal("want room for exactly the other half")
	}
}

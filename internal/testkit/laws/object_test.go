package laws

// Each node of package object is a process, which this test calls over its standard input and output.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math"
	"math/rand/v2"
	"net/rpc"
	"os"
	"os/exec"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/live"
	"github.com/holdfast-io/holdfast/replica/object"
	"github.com/holdfast-io/holdfast/replica/raft"
)

// nodeVariable has the nodeSetup of a process that is a node, as JSON.
const nodeVariable = "HOLDFAST_LAWS_NODE"

const (
	listCount   = 4
	callerCount = 8
	// patientTimeout outlasts an election, so that commands are proposed again at the next leader.
	patientTimeout = 2 * time.Second
)

func TestMain(m *testing.M) {
	if setup := os.Getenv(nodeVariable); setup != "" {
		fmt.Fprintln(os.Stderr, serveNode(setup))
		os.Exit(1)
	}
	os.Exit(m.Run())
}

type nodeSetup struct {
	Self  replica.ID
	Peers map[replica.ID]string
	Dir   string
}

// ListCall appends an item to a list, or with Item 0 reads it.
type ListCall struct {
	List, Item int
	Whole      bool // a read returns all items
	Timeout    time.Duration
}

// ListEnd is the end of a list: for an append, the one before it.
type ListEnd struct{ Length, Last int }

// ListReply is the outcome of a ListCall.
type ListReply struct {
	End                 ListEnd
	Items               []int
	Refused, MayHaveRun bool
}

type lists = [listCount][]int

func seeList(all *lists, c ListCall) (r ListReply) {
	list := all[c.List]
	if len(list) > 0 {
		r.End = ListEnd{len(list), list[len(list)-1]}
	}
	if c.Whole {
		r.Items = list
	}
	return r
}

func appendToList(all *lists, c ListCall) ListReply {
	r := seeList(all, c)
	all[c.List] = append(all[c.List], c.Item)
	return r
}

// ListServer offers the methods of a node to package rpc.
type ListServer struct {
	node *object.Node[lists, ListCall, ListReply]
}

// Call runs Do or Read.
func (s ListServer) Call(c ListCall, reply *ListReply) error {
	ctx, cancel := context.WithTimeout(context.Background(), c.Timeout)
	defer cancel()
	call := s.node.Do
	if c.Item == 0 {
		call = s.node.Read
	}
	var err error
	*reply, err = call(ctx, c)
	reply.MayHaveRun = errors.Is(err, object.ErrMayHaveRun)
	reply.Refused = err != nil && !reply.MayHaveRun
	return nil
}

// Change changes a member.
func (s ListServer) Change(m raft.Member, _ *bool) error {
	ctx, cancel := context.WithTimeout(context.Background(), patientTimeout)
	defer cancel()
	return s.node.Change(ctx, m)
}

// Leads reports whether the node leads.
func (s ListServer) Leads(_ bool, leads *bool) error {
	status, err := s.node.Status(context.Background())
	*leads = status.Leading
	return err
}

type pipes struct {
	io.Reader
	io.WriteCloser
}

func serveNode(text string) error {
	var setup nodeSetup
	if err := json.Unmarshal([]byte(text), &setup); err != nil {
		return err
	}
	network := live.Config{Self: setup.Self, Peers: setup.Peers, Nodes: []replica.ID{1, 2, 3}, Dir: setup.Dir}
	network.Logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
	node, err := object.Start(network, object.Config{Heartbeat: 15 * time.Millisecond}, appendToList, seeList)
	if err != nil {
		return err
	}
	if err := rpc.Register(ListServer{node}); err != nil {
		return err
	}
	rpc.ServeConn(pipes{os.Stdin, os.Stdout})
	return errors.New("the test has ended")
}

// listGroup is three places, each with a node, and the history of their callers.
type listGroup struct {
	t       *testing.T
	setups  [3]nodeSetup
	kills   [3]func()
	clients [3]atomic.Pointer[rpc.Client]

	clock, results atomic.Int64
	mu             sync.Mutex
	history        []porcupine.Operation
}

func (g *listGroup) start(place int) {
	setup, err := json.Marshal(g.setups[place])
	command := exec.Command(os.Args[0])
	command.Env, command.Stderr = append(os.Environ(), nodeVariable+"="+string(setup)), os.Stderr
	in, inErr := command.StdinPipe()
	out, outErr := command.StdoutPipe()
	_, kill, startErr := livetest.Spawn(command)
	if err := errors.Join(err, inErr, outErr, startErr); err != nil {
		g.t.Fatal(err)
	}
	g.kills[place] = kill
	g.t.Cleanup(kill)
	g.clients[place].Store(rpc.NewClient(pipes{out, in}))
}

// call makes a call and adds it to the history.
func (g *listGroup) call(place int, c ListCall) (r ListReply) {
	began := g.clock.Add(1)
	if g.clients[place].Load().Call("ListServer.Call", c, &r) != nil {
		r = ListReply{MayHaveRun: true}
	}
	ended := g.clock.Add(1)
	if !r.Refused && !r.MayHaveRun {
		g.results.Add(1)
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	g.history = append(g.history, porcupine.Operation{Input: c, Output: r, Call: began, Return: ended})
	return r
}

// load calls random nodes. A third of the calls are cancelled at about the time of their commit.
func (g *listGroup) load(ctx context.Context, caller int) {
	random := rand.New(rand.NewPCG(1, uint64(caller)))
	for turn := 1; ctx.Err() == nil; turn++ {
		c := ListCall{List: random.IntN(listCount), Timeout: patientTimeout}
		if random.IntN(2) == 0 {
			c.Item = turn*callerCount + caller
		}
		if random.IntN(3) == 0 {
			c.Timeout = 20 * time.Microsecond << random.IntN(9)
		}
		if r := g.call(random.IntN(3), c); r.MayHaveRun {
			time.Sleep(time.Millisecond) // a dead node fails at once
		}
	}
}

func (g *listGroup) awaitResults() {
	goal := g.results.Load() + 100
	livetest.Eventually(g.t, "100 more results", func() bool { return g.results.Load() >= goal })
}

// find returns a place at which a call succeeds, and has the result true if it has one.
func (g *listGroup) find(method string, argument any, result bool) (place int) {
	livetest.Eventually(g.t, fmt.Sprint(method, " ", argument), func() bool {
		place = (place + 1) % 3
		var got bool
		return g.clients[place].Load().Call("ListServer."+method, argument, &got) == nil && got == result
	})
	return place
}

// replace removes the leader while it has callers, and then puts a new node in its place.
func (g *listGroup) replace(id replica.ID) {
	place := g.find("Leads", true, true)
	g.find("Change", raft.Member{ID: g.setups[place].Self, Role: raft.Removed}, false)
	g.awaitResults()
	g.kills[place]()

	peers := map[replica.ID]string{id: livetest.FreeAddress(g.t)}
	for other, s := range g.setups {
		if other != place {
			peers[s.Self] = s.Peers[s.Self]
		}
	}
	g.setups[place] = nodeSetup{id, peers, g.t.TempDir()}
	g.start(place)
	g.find("Change", raft.Member{ID: id, Role: raft.Voter, Address: peers[id]}, false)

	// A restart of all nodes needs no introductions if each has the present addresses.
	for other := range g.setups {
		g.setups[other].Peers = maps.Clone(peers)
	}
}

// settle returns the calls that have run. The final lists show which of the uncertain appends are among them, and with
// which results. An item that is there twice, or despite a refusal, leaves a gap that no call explains.
func settle(history []porcupine.Operation, final lists) (settled []porcupine.Operation, outcomes map[string]int) {
	before := map[int]ListEnd{}
	for _, list := range final {
		var end ListEnd
		for _, item := range list {
			before[item] = end
			end = ListEnd{end.Length + 1, item}
		}
	}

	outcomes = map[string]int{}
	for _, o := range history {
		c, r := o.Input.(ListCall), o.Output.(ListReply)
		end, ran := before[c.Item]
		switch {
		case r.Refused || (r.MayHaveRun && c.Item == 0):
			outcomes["refused"]++
		case r.MayHaveRun && !ran:
			outcomes["uncertain, not run"]++
		case r.MayHaveRun:
			outcomes["uncertain, run"]++
			o.Output, o.Return = ListReply{End: end}, math.MaxInt64
			settled = append(settled, o)
		default:
			outcomes["result"]++
			settled = append(settled, o)
		}
	}
	return settled, outcomes
}

var listModel = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		byList := make([][]porcupine.Operation, listCount)
		for _, o := range history {
			list := o.Input.(ListCall).List
			byList[list] = append(byList[list], o)
		}
		return byList
	},
	Init: func() any { return ListEnd{} },
	Step: func(state, input, output any) (bool, any) {
		end, next := state.(ListEnd), state
		if item := input.(ListCall).Item; item != 0 {
			next = ListEnd{end.Length + 1, item}
		}
		return output.(ListReply).End == end, next
	},
}

func TestObjectIsLinearizableThroughKillsCancellationsAndReplacements(t *testing.T) {
	g := &listGroup{t: t}
	peers := map[replica.ID]string{1: livetest.FreeAddress(t), 2: livetest.FreeAddress(t), 3: livetest.FreeAddress(t)}
	for place := range g.setups {
		g.setups[place] = nodeSetup{replica.ID(place + 1), peers, t.TempDir()}
		g.start(place)
	}
	ctx, stop := context.WithCancel(t.Context())
	var callers sync.WaitGroup
	defer callers.Wait()
	defer stop()
	for caller := range callerCount {
		callers.Go(func() { g.load(ctx, caller) })
	}

	for round := range fulltest.Count(1, 12) {
		g.awaitResults()
		for _, places := range [][]int{{g.find("Leads", true, true)}, {round % 3}, {0, 1, 2}} {
			for _, place := range places {
				g.kills[place]()
			}
			if len(places) == 1 {
				g.awaitResults()
			}
			for _, place := range places {
				g.start(place)
			}
			g.awaitResults()
		}
		g.replace(replica.ID(4 + round))
	}
	g.awaitResults()
	stop()
	callers.Wait()

	// The last node's lists have all that the others have shown.
	var final lists
	for place := range g.setups {
		for list := range final {
			r := g.call(place, ListCall{List: list, Whole: true, Timeout: time.Minute})
			if r.Refused || r.MayHaveRun || len(r.Items) < len(final[list]) || !slices.Equal(r.Items[:len(final[list])], final[list]) {
				t.Fatalf("list %d at place %d: got %+v, want it to begin with %v", list, place, r, final[list])
			}
			final[list] = r.Items
		}
	}
	history, outcomes := settle(g.history, final)
	t.Log(outcomes)
	if !porcupine.CheckOperations(listModel, history) {
		t.Errorf("the history of %d calls is not linearizable", len(history))
	}
	if len(outcomes) < 4 {
		t.Errorf("got the outcomes %v, want some of all four", outcomes)
	}
}

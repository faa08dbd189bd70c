//go:build integration

package node_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: requests and messages reach their partitions wherever these are, and take effect once
// while log groups move and nodes die. Method: nodes of one process on storage in memory.

const clusterGroups = 4

type clusterRig struct {
	t      *testing.T
	store  *memory.Cluster
	script *script
	log    *livetest.Buffer
	names  byte

	mu    sync.Mutex // of nodes, for clients
	nodes []*clusterMember
}

// clusterMember is a node with its storage, which a test can cut off.
type clusterMember struct {
	*node.ClusterNode
	storage *mortal
}

// mortal is the storage of a node that may crash.
type mortal struct {
	*memory.Member
	dead  atomic.Bool
	fails atomic.Bool // the next append
}

func (m *mortal) Host(ctx context.Context, group uint16, after msg.Epoch) (host.Host, error) {
	h, err := m.Member.Host(ctx, group, after)
	return mortalHost{h, m}, err
}

type mortalHost struct {
	host.Host
	member *mortal
}

func (h mortalHost) Log() host.Log { return mortalLog{h.Host.Log().(host.JointLog), h.member} }

func (h mortalHost) Files() host.Files { return host.FilesOf(h.Host) }

type mortalLog struct {
	host.JointLog
	member *mortal
}

func (l mortalLog) Append(f *host.Frame) error { return l.AppendAll([]host.Entry{{Log: l, Frame: f}}) }

func (l mortalLog) TryAll(list []host.Entry) bool {
	return !l.member.fails.Load() && l.AppendAll(list) == nil
}

func (l mortalLog) AppendAll(list []host.Entry) error {
	if l.member.fails.CompareAndSwap(true, false) {
		return errCrashed
	}
	list = slices.Clone(list)
	for i := range list {
		list[i].Log = list[i].Log.(mortalLog).JointLog
	}
	return l.JointLog.AppendAll(list)
}

var errCrashed = errors.New("the node has crashed")

func (m *mortal) Beat(ctx context.Context) (host.Directory, error) {
	if m.dead.Load() {
		return host.Directory{}, errCrashed
	}
	return m.Member.Beat(ctx)
}

func (m *mortal) Leave(ctx context.Context) error {
	if m.dead.Load() {
		return errCrashed
	}
	return m.Member.Leave(ctx)
}

func newClusterRig(t *testing.T) *clusterRig {
	r := &clusterRig{t: t, script: &script{}, log: &livetest.Buffer{}}
	r.store = memory.NewCluster(memory.ClusterConfig{
		Config: memory.Config{Identity: host.Identity{Partitions: rigPartitions, Groups: clusterGroups}},
		Now:    func() msg.Time { return msg.TimeOf(time.Now()) },
	})
	t.Cleanup(func() {
		for len(r.nodes) > 0 {
			r.stop(r.nodes[0])
		}
		if t.Failed() {
			t.Log(r.log)
		}
	})
	return r
}

func (r *clusterRig) join(options ...func(*node.ClusterConfig)) *clusterMember {
	r.t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		r.t.Fatal(err)
	}
	r.names++
	m := &clusterMember{storage: &mortal{Member: r.store.Join(host.NodeID{r.names}, l.Addr().String())}}
	config := node.ClusterConfig{
		Config:  node.Config{Program: r.script, Logger: slog.New(slog.NewTextHandler(r.log, nil)).With("self", r.names)},
		Cluster: m.storage, Listener: l,
	}
	for _, option := range options {
		option(&config)
	}
	config.Rows = orFlatRows(config.Rows)
	if m.ClusterNode, err = node.Join(r.t.Context(), config); err != nil {
		r.t.Fatal(err)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.nodes = append(r.nodes, m)
	return m
}

func (r *clusterRig) remove(m *clusterMember) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.nodes = slices.DeleteFunc(r.nodes, func(other *clusterMember) bool { return other == m })
}

// stop stops a node in order.
func (r *clusterRig) stop(m *clusterMember) {
	r.t.Helper()
	r.remove(m)
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := errors.Join(m.Close(ctx), m.storage.Close()); err != nil {
		r.t.Error(err)
	}
}

// crash ends a node without a word to the others.
func (r *clusterRig) crash(m *clusterMember) {
	r.remove(m)
	m.storage.dead.Store(true)
	m.storage.Disconnect()
	gone, cancel := context.WithCancel(context.Background())
	cancel()
	_ = m.Close(gone)
}

func (r *clusterRig) do(m *clusterMember, key string, d order) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	request := msg.Request{Target: msg.Ref{Kind: "cell", Key: key}, Handler: "do", Payload: payload(d)}
	if reply := m.Door().Do(ctx, &request); reply.Err != nil {
		r.t.Fatalf("write to %s: %v", key, reply.Err)
	}
}

// look returns the words in a cell.
func (r *clusterRig) look(m *clusterMember, key string) (words []string) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	reply := m.Door().Do(ctx, &msg.Request{Target: msg.Ref{Kind: "cell", Key: key}, Handler: "look"})
	if reply.Err != nil {
		r.t.Fatalf("look at %s: %v", key, reply.Err)
	}
	if len(reply.Payload.Body) > 0 {
		if err := json.Unmarshal(reply.Payload.Body, &words); err != nil {
			r.t.Fatal(err)
		}
	}
	return words
}

// waitShares waits until the nodes have numbers of log groups.
func (r *clusterRig) waitShares(want ...int) {
	r.t.Helper()
	var got []int
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		got = nil
		for _, m := range r.nodes {
			got = append(got, len(m.Groups()))
		}
		if slices.Equal(got, want) {
			return
		}
	}
	r.t.Fatalf("the nodes have %v log groups, want %v", got, want)
}

// check compares the words in all cells with those that were written.
func (r *clusterRig) check(want map[string]int) {
	r.t.Helper()
	for _, m := range r.nodes {
		for key, count := range want {
			var words []string
			for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(time.Millisecond) {
				if words = r.look(m, key); len(words) >= count {
					break
				}
			}
			if len(words) != count {
				r.t.Errorf("%s has %d words, want %d", key, len(words), count)
			}
		}
	}
}

func TestNodesShareTheWork(t *testing.T) {
	t.Parallel()
	r := newClusterRig(t)
	want := map[string]int{}
	write := func(m *clusterMember) {
		for n := range 20 {
			key, to := fmt.Sprint("from-", n), fmt.Sprint("to-", n)
			r.do(m, key, order{Write: "x", Send: map[string]string{to: "y"}})
			want[key]++
			want[to]++
		}
	}
	a := r.join()
	r.waitShares(4)
	write(a)
	b := r.join()
	r.waitShares(2, 2)
	write(a)
	write(b)
	c := r.join()
	r.waitShares(1, 2, 1)
	write(c)
	r.check(want)
	r.stop(a)
	r.waitShares(2, 2)
	write(b)
	r.check(want)
	r.crash(b)
	write(c) // waits for the takeover
	r.waitShares(4)
	r.check(want)
}

func TestOnlyTheAttemptThatWasDueAtATakeoverIsInherited(t *testing.T) {
	t.Parallel()
	t.Run("crash", func(t *testing.T) {
		fulltest.Drill(t) // the takeover takes seconds
		checkInherited(t, true)
	})
	t.Run("handover", func(t *testing.T) { checkInherited(t, false) })
}

func checkInherited(t *testing.T, crashes bool) {
	r, begun := newClusterRig(t), make(chan struct{})
	dying := newFlows(map[string]attemptFunc{"pay": func(ctx context.Context, run *msg.TaskRun, beat func(string)) (string, error) {
		close(begun)
		return waitForEnd(ctx, run, beat)
	}})
	heir := newFlows(map[string]attemptFunc{"pay": func(context.Context, *msg.TaskRun, func(string)) (string, error) { return "paid", nil }})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	run := func(m *clusterMember, operation msg.Operation) {
		if reply := m.Door().Do(ctx, flow(operation, "w", plan{Activities: []string{"pay"}})); reply.Err != nil {
			t.Fatal(reply.Err)
		}
	}
	first := r.join(func(c *node.ClusterConfig) { c.Program = dying })
	run(first, msg.OperationSubmit)
	select {
	case <-begun:
	case <-ctx.Done():
	}
	if crashes {
		r.crash(first)
	}
	second := r.join(func(c *node.ClusterConfig) { c.Program = heir })
	if !crashes {
		r.waitShares(2, 2)
		r.stop(first)
	}
	run(second, msg.OperationCall)
	if reply := second.Door().Do(ctx, flow(msg.OperationCall, "later", plan{Activities: []string{"pay"}})); reply.Err != nil {
		t.Fatal(reply.Err)
	}
	if got := heir.tried("pay"); len(got) != 2 || got[0].Inherited != crashes || got[1].Inherited {
		t.Errorf("got %+v, want two attempts, and the first inherited only after a crash", got)
	}
}

// TestRequestsOutliveAFailureOfTheLog: the log group is opened again, and gets them then.
func TestRequestsOutliveAFailureOfTheLog(t *testing.T) {
	t.Parallel()
	r := newClusterRig(t)
	m := r.join()
	want := map[string]int{}
	for n := range 3 {
		key := fmt.Sprint("cell-", n)
		m.storage.fails.Store(true)
		r.do(m, key, order{Write: "x"})
		want[key]++
	}
	r.check(want)
}

// TestMessagesOutliveAFailedCommitOfTiedLogGroups: the receivers have run them already, and are opened again, too.
func TestMessagesOutliveAFailedCommitOfTiedLogGroups(t *testing.T) {
	t.Parallel()
	r := newClusterRig(t)
	m := r.join()
	want, send := map[string]int{"from": 2}, map[string]string{}
	for n := range 12 {
		key := fmt.Sprint("to-", n)
		send[key], want[key] = "y", 2
	}
	r.do(m, "from", order{Write: "x", Send: send})
	m.storage.fails.Store(true)
	r.do(m, "from", order{Write: "x", Send: send})
	r.check(want)
}

// anyNode is a Door that sends each request to a random node.
type anyNode struct{ *clusterRig }

func (a anyNode) Describe() program.Description { return a.script.Describe() }

func (a anyNode) Do(ctx context.Context, r *msg.Request) msg.Reply {
	a.mu.Lock()
	m := a.nodes[rand.IntN(len(a.nodes))]
	a.mu.Unlock()
	return m.Door().Do(ctx, r)
}

// TestDisturbedClusterLosesNothing writes words from several clients while nodes join, leave and
// crash. Each cell sends its words on to another one.
func TestDisturbedClusterLosesNothing(t *testing.T) {
	t.Parallel()
	r := newClusterRig(t)
	r.join()
	r.join()
	const clients, cells = 8, 5
	conn := translate.NewConn(anyNode{r})
	stop := make(chan struct{})
	var wait sync.WaitGroup
	written := [clients]int{}
	for c := range clients {
		wait.Go(func() {
			for n := 0; ; n++ {
				select {
				case <-stop:
					return
				default:
				}
				word := fmt.Sprintf("%d-%d", c, n)
				body := payload(order{Write: word, Send: map[string]string{fmt.Sprint("copy-", n%cells): word}}).Body
				if _, err := conn.Invoke(context.Background(), client.Request{Kind: "cell", Key: fmt.Sprint("cell-", n%cells), Handler: "do", Body: body}); err != nil {
					t.Errorf("write %s: %v", word, err)
					return
				}
				written[c]++
				time.Sleep(5 * time.Millisecond) // the states grow with each word
			}
		})
	}
	for n := range fulltest.Count(4, 20) {
		time.Sleep(time.Duration(rand.IntN(300)) * time.Millisecond)
		victim := r.nodes[rand.IntN(len(r.nodes))]
		if r.join(); n%2 == 0 {
			r.crash(victim)
		} else {
			r.stop(victim)
		}
	}
	close(stop)
	wait.Wait()
	want := map[string]int{}
	for c, count := range written {
		for n := range count {
			want[fmt.Sprintf("%d-%d", c, n)]++
		}
	}
	for _, prefix := range []string{"cell-", "copy-"} {
		r.checkWords(prefix, cells, want)
	}
}

// checkWords checks that each word is once in the cells with a prefix.
func (r *clusterRig) checkWords(prefix string, cells int, want map[string]int) {
	r.t.Helper()
	var got map[string]int
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		got = map[string]int{}
		for n := range cells {
			for _, word := range r.look(r.nodes[0], fmt.Sprint(prefix, n)) {
				got[word]++
			}
		}
		if len(got) >= len(want) {
			break
		}
	}
	for word, count := range got {
		if want[word] != count {
			r.t.Errorf("%s: %s was written %d times, want %d", prefix, word, count, want[word])
		}
	}
	for word := range want {
		if got[word] == 0 {
			r.t.Errorf("%s: %s is lost", prefix, word)
		}
	}
}

// slowStarter is a program whose startup request fails once.
type slowStarter struct {
	*script
	failed atomic.Bool
}

func (s *slowStarter) Describe() program.Description {
	d := s.script.Describe()
	d.Startup = []msg.Request{{Operation: msg.OperationCall, Target: msg.Ref{Kind: "cell", Key: "a"}, Handler: "do", Payload: payload(order{Write: "begun"})}}
	return d
}

func (s *slowStarter) Turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	if t.Message.Handler == "do" && s.failed.CompareAndSwap(false, true) {
		return &msg.Outcome{Run: t.Run, Err: msg.Errorf(msg.CodeFailed, "not yet")}
	}
	return s.script.Turn(ctx, t)
}

func TestFailedStartupRequestIsRepeated(t *testing.T) {
	t.Parallel()
	r := newClusterRig(t)
	m := r.join(func(c *node.ClusterConfig) { c.Program = &slowStarter{script: r.script} })
	(&rig{t: t, log: r.log}).until("the startup request has run", func() bool { return len(r.look(m, "a")) == 1 })
}

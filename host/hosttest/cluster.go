package hosttest

import (
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// ClusterHarness makes clusters for RunCluster.
type ClusterHarness struct {
	// New creates a cluster with two log groups for eight partitions. Join adds a node to it.
	New func(tb testing.TB) (join func(address string) (host.Cluster, error))
	// Restart ends the storage without warning and starts it again. It may be nil.
	Restart func(tb testing.TB)
}

// clusterCases are claims about storage that several nodes share.
var clusterCases = []struct {
	name string
	run  func(c *cluster)
}{
	{"the directory lists nodes and owners", directoryLists},
	{"all nodes see pinned groups and drained nodes", pinsAndDrains},
	{"the last node to acquire a group is its only writer", lastWins},
	{"a node that knows an old epoch acquires nothing", staleAcquire},
	{"a deposed owner publishes and trims nothing", deposedPublishes},
	{"a deposed owner publishes and deletes no file", deposedFiles},
	{"groups are independent", independentGroups},
	{"a dead node loses its groups and changes nothing", deadNode},
	{"the next owner gets the marks of a dead node, once", marksTravel},
	{"a calm node has no marks and its groups no crashes", calmNode},
	{"a node that closes frees its groups", closedNode},
	{"all nodes see the last report of each", reportsTravel},
	{"only the owner of an epoch frees it", ownerFrees},
	{"a reader follows the log of another node", follower},
	{"of writers that race, each keeps what was confirmed", racingWriters},
	{"a restart of the storage loses nothing", restart},
}

// RunCluster checks that storage keeps the contract of host.Cluster.
func RunCluster(t *testing.T, h ClusterHarness) {
	for _, c := range clusterCases {
		t.Run(c.name, func(t *testing.T) { c.run(&cluster{TB: t, harness: h, join: h.New(t)}) })
	}
}

// cluster is the cluster of one test.
type cluster struct {
	testing.TB
	harness ClusterHarness
	join    func(address string) (host.Cluster, error)
}

// member is a node with the groups that it has open.
type member struct {
	*cluster
	host.Cluster
}

func (c *cluster) node(address string) *member {
	c.Helper()
	joined, err := c.join(address)
	if err != nil {
		c.Fatalf("join: %v", err)
	}
	c.Cleanup(func() { joined.Close() })
	return &member{c, joined}
}

func (m *member) beat() host.Directory {
	m.Helper()
	d, err := m.Beat(m.Context())
	if err != nil {
		m.Fatalf("beat: %v", err)
	}
	return d
}

// writer is a node that writes one group.
type writer struct {
	*member
	host  host.Host
	epoch msg.Epoch
	last  host.Frame
	group uint16
}

// open opens a group without acquiring it.
func (m *member) open(group uint16) *writer {
	m.Helper()
	epoch := m.beat().Groups[group].Epoch
	h, err := m.Host(m.Context(), group, epoch)
	if errors.Is(err, host.ErrFenced) && m.beat().Groups[group].Epoch > epoch { // acquired since the beat
		return m.open(group)
	}
	if err != nil {
		m.Fatalf("open group %d: %v", group, err)
	}
	m.Cleanup(func() { h.Close() })
	return &writer{member: m, host: h, group: group}
}

// own opens a group and acquires it.
func (m *member) own(group uint16) *writer {
	m.Helper()
	w := m.open(group)
	if err := w.acquire(); err != nil {
		m.Fatalf("acquire group %d: %v", group, err)
	}
	return w
}

func (w *writer) acquire() (err error) {
	w.epoch, w.last, err = w.host.Log().Acquire(w.Context())
	return err
}

// try appends a frame.
func (w *writer) try(payload []byte) error {
	f := host.Frame{Group: w.group, Epoch: w.epoch, Number: w.last.Number + 1, First: w.last.First + msg.Position(w.last.Count),
		Count: 1, Payload: payload}
	if w.last.Number > 0 {
		f.Previous = w.last.Hash()
	}
	err := w.host.Log().Append(&f)
	if err == nil {
		w.last = f
	}
	return err
}

func (w *writer) append(payloads ...string) {
	w.Helper()
	for _, payload := range payloads {
		if err := w.try([]byte(payload)); err != nil {
			w.Fatalf("append: %v", err)
		}
	}
}

// payloads reads the log.
func (w *writer) payloads() (list []string) {
	w.Helper()
	for f, err := range w.host.Log().Frames(1) {
		if err != nil {
			w.Fatalf("read group %d: %v", w.group, err)
		}
		if f.Group != w.group {
			w.Fatalf("got a frame of group %d, want %d", f.Group, w.group)
		}
		list = append(list, string(f.Payload))
	}
	return list
}

func (w *writer) want(payloads ...string) {
	w.Helper()
	got := w.payloads()
	if len(got) != len(payloads) {
		w.Fatalf("group %d: got frames %q, want %q", w.group, got, payloads)
	}
	for i := range got {
		if got[i] != payloads[i] {
			w.Fatalf("group %d: got frames %q, want %q", w.group, got, payloads)
		}
	}
}

// fenced checks that a node changes nothing in a group.
func (w *writer) fenced() {
	w.Helper()
	if err := w.try([]byte("late")); !errors.Is(err, host.ErrFenced) {
		w.Errorf("append of an old owner: got %v, want ErrFenced", err)
	}
	if err := w.host.Log().Confirm(w.epoch); !errors.Is(err, host.ErrFenced) {
		w.Errorf("confirm of an old owner: got %v, want ErrFenced", err)
	}
	if err := w.publish(9, "late"); !errors.Is(err, host.ErrFenced) {
		w.Errorf("publish of an old owner: got %v, want ErrFenced", err)
	}
	_ = w.host.Log().Trim(w.last.Number) // has no effect
}

// publish publishes a checkpoint of the partition that has the group's number.
func (w *writer) publish(index msg.Index, slice string) error {
	p := msg.Partition(w.group)
	s, err := w.host.Snapshots().Create(p)
	if err != nil {
		return err
	}
	if err := errors.Join(s.Write([]byte(slice)), s.Sync()); err != nil {
		return err
	}
	return w.host.Snapshots().Publish([]host.Published{{Checkpoint: host.Checkpoint{Partition: p, Start: index, End: index, Frame: 1}, Writer: s}})
}

func directoryLists(c *cluster) {
	a, b := c.node("a:1"), c.node("b:2")
	b.own(1)
	b.beat()
	if err := b.Leave(c.Context()); err != nil {
		c.Fatal(err)
	}
	d := a.beat()
	want := map[host.NodeID]host.Node{
		a.Self(): {ID: a.Self(), Address: "a:1", Beat: 1, Connected: true},
		b.Self(): {ID: b.Self(), Address: "b:2", Beat: 2, Connected: true, Leaving: true},
	}
	if len(d.Nodes) != len(want) {
		c.Errorf("got %d nodes, want %d", len(d.Nodes), len(want))
	}
	for _, node := range d.Nodes {
		if node != want[node.ID] {
			c.Errorf("got node %+v, want %+v", node, want[node.ID])
		}
	}
	if len(d.Groups) != 2 || d.Groups[0] != (host.Ownership{}) || d.Groups[1] != (host.Ownership{Epoch: 1, Owner: b.Self()}) {
		c.Errorf("got groups %+v, want the second one owned by %v", d.Groups, b.Self())
	}
	if d.Now == 0 {
		c.Error("the directory has no time")
	}
}

func pinsAndDrains(c *cluster) {
	a, b := c.node("a"), c.node("b")
	for _, want := range []host.NodeID{b.Self(), {}} {
		if err := errors.Join(a.Pin(c.Context(), 1, want), a.Drain(c.Context(), b.Self(), want == b.Self())); err != nil {
			c.Fatal(err)
		}
		d := b.beat()
		if d.Groups[0].Pinned != (host.NodeID{}) || d.Groups[1].Pinned != want {
			c.Errorf("got groups %+v, want the second one pinned to %v", d.Groups, want)
		}
		for _, node := range d.Nodes {
			if node.Drained != (node.ID == want) {
				c.Errorf("got node %+v, want only %v drained", node, want)
			}
		}
	}
}

func lastWins(c *cluster) {
	old := c.node("a").own(0)
	old.append("1", "2")
	next := c.node("b").own(0)
	if next.epoch <= old.epoch || next.last.Number != 2 {
		c.Errorf("got epoch %d after %d, last frame %d; want a newer epoch, frame 2", next.epoch, old.epoch, next.last.Number)
	}
	old.fenced()
	next.append("3")
	old.fenced()
	next.want("1", "2", "3")
	if err := next.host.Log().Confirm(next.epoch); err != nil {
		c.Errorf("confirm of the owner: %v", err)
	}
}

func staleAcquire(c *cluster) {
	late := c.node("a").open(0)
	owner := c.node("b").own(0)
	if err := late.acquire(); !errors.Is(err, host.ErrFenced) {
		c.Errorf("acquire after another node: got %v, want ErrFenced", err)
	}
	if _, err := late.Host(c.Context(), 0, 0); !errors.Is(err, host.ErrFenced) {
		c.Errorf("open a group after another node has acquired it: got %v, want ErrFenced", err)
	}
	owner.append("1")
	again := late.member.own(0) // opens the group as it is now
	owner.fenced()
	again.append("2")
	again.want("1", "2")
}

func deposedPublishes(c *cluster) {
	old := c.node("a").own(0)
	old.append("1", "2", "3")
	if err := old.publish(1, "old"); err != nil {
		c.Fatal(err)
	}
	next := c.node("b").own(0)
	if err := next.publish(3, "new"); err != nil {
		c.Fatal(err)
	}
	old.fenced()
	next = c.node("c").own(0)
	current, err := next.host.Snapshots().Current()
	if err != nil || len(current) != 1 || current[0].Start != 3 {
		c.Fatalf("got checkpoints %+v, %v, want the one of the second owner", current, err)
	}
	for slice, err := range next.host.Snapshots().Slices(current[0]) {
		if err != nil || string(slice) != "new" {
			c.Errorf("got slice %q, %v, want that of the second owner", slice, err)
		}
	}
	if oldest := next.host.Log().Oldest(); oldest != 1 {
		c.Errorf("the oldest frame is %d after an old owner trimmed, want 1", oldest)
	}
}

func independentGroups(c *cluster) {
	a, b := c.node("a"), c.node("b")
	zero, one := a.own(0), b.own(1)
	zero.append("zero")
	one.append("one", "one")
	a.own(1)
	one.fenced()
	zero.append("zero")
	zero.want("zero", "zero")
}

func deadNode(c *cluster) {
	a, b := c.node("a"), c.node("b")
	w := b.own(1)
	w.append("1")
	b.beat()
	if buried, err := a.Bury(c.Context(), b.Self(), 1); err != nil || buried {
		c.Fatalf("bury a node whose beat has changed: got %v, %v, want false", buried, err)
	}
	if buried, err := a.Bury(c.Context(), b.Self(), 2); err != nil || !buried {
		c.Fatalf("bury: got %v, %v, want true", buried, err)
	}
	if _, err := b.Beat(c.Context()); !errors.Is(err, host.ErrDead) {
		c.Errorf("beat of a dead node: got %v, want ErrDead", err)
	}
	if d := a.beat(); len(d.Nodes) != 1 || d.Groups[1] != (host.Ownership{Epoch: 1, Crashes: 1}) {
		c.Errorf("got %d nodes and group %+v, want 1 and one crash", len(d.Nodes), d.Groups[1])
	}
	w.fenced()
	if err := w.acquire(); !errors.Is(err, host.ErrFenced) {
		c.Errorf("acquire of a dead node: got %v, want ErrFenced", err)
	}
	a.own(1).want("1")
}

// bury declares another node dead.
func (m *member) bury(other *member) {
	m.Helper()
	for _, node := range m.beat().Nodes {
		if node.ID != other.Self() {
			continue
		}
		if buried, err := m.Bury(m.Context(), node.ID, node.Beat); err != nil || !buried {
			m.Fatalf("bury: got %v, %v, want true", buried, err)
		}
	}
}

func (m *member) mark(marks string) {
	m.Helper()
	if err := m.Mark(m.Context(), []byte(marks)); err != nil {
		m.Fatal(err)
	}
}

func (w *writer) wantMarks(want string) {
	w.Helper()
	if got := w.host.Marks(); string(got) != want {
		w.Errorf("group %d: got marks %q, want %q", w.group, got, want)
	}
}

func marksTravel(c *cluster) {
	a, b := c.node("a"), c.node("b")
	a.own(0)
	a.own(1)
	a.mark("first")
	a.mark("last")
	b.bury(a)
	b.own(0).wantMarks("last")
	b.own(0).wantMarks("")
	b.own(1).wantMarks("last")
	b.mark("no crash")
	if err := b.Close(); err != nil {
		c.Fatal(err)
	}
	c.node("c").own(0).wantMarks("")
}

func calmNode(c *cluster) {
	a, b, last := c.node("a"), c.node("b"), c.node("c")
	a.own(0)
	a.own(1)
	b.bury(a)
	b.own(0)
	b.mark("old")
	if err := b.Calm(c.Context()); err != nil {
		c.Fatal(err)
	}
	if d := b.beat(); d.Groups[0].Crashes != 0 || d.Groups[1].Crashes != 1 {
		c.Errorf("got groups %+v, want a crash only for the second one", d.Groups)
	}
	last.bury(b)
	last.own(0).wantMarks("")
}

func closedNode(c *cluster) {
	a, b := c.node("a"), c.node("b")
	if err := errors.Join(b.own(0).host.Close(), b.Close()); err != nil {
		c.Fatal(err)
	}
	if d := a.beat(); len(d.Nodes) != 1 || d.Groups[0] != (host.Ownership{Epoch: 1}) {
		c.Errorf("got %d nodes and group %+v, want 1 and no owner", len(d.Nodes), d.Groups[0])
	}
}

func follower(c *cluster) {
	owner := c.node("a").own(0)
	reader := c.node("b").open(0)
	reader.want()
	owner.append("1")
	reader.want("1")
	owner.append("2", "3")
	reader.want("1", "2", "3")
}

// racingWriters lets nodes take a group from each other. Each frame has a payload of its own.
func racingWriters(c *cluster) {
	const nodes, appends = 3, 40
	var wait sync.WaitGroup
	confirmed := make([][]string, nodes)
	for i := range nodes {
		m := c.node(string(rune('a' + i)))
		wait.Go(func() {
			w := m.open(0)
			for n := 0; len(confirmed[i]) < appends; n++ {
				payload := string(rune('a'+i)) + time.Duration(n).String()
				err := w.try([]byte(payload))
				switch {
				case err == nil:
					confirmed[i] = append(confirmed[i], payload)
				case errors.Is(err, host.ErrFenced), errors.Is(err, host.ErrConflict):
					time.Sleep(time.Duration(i) * time.Millisecond)
					w = m.open(0)
					_ = w.acquire() // another node may be faster
				default:
					c.Errorf("append: %v", err)
					return
				}
			}
		})
	}
	wait.Wait()
	stored := map[string]int{}
	for _, payload := range c.node("reader").open(0).payloads() {
		stored[payload]++
	}
	for _, list := range confirmed {
		for _, payload := range list {
			if stored[payload] != 1 {
				c.Errorf("frame %q was confirmed and is stored %d times", payload, stored[payload])
			}
		}
	}
}

func restart(c *cluster) {
	if c.harness.Restart == nil {
		c.Skip("not applicable: the storage ends with the test")
	}
	a := c.node("a")
	w := a.own(0)
	for _, payload := range []string{"1", "2", "3"} {
		w.append(payload)
		c.harness.Restart(c)
	}
	for { // a beat may meet a connection that is gone
		if _, err := a.Beat(c.Context()); err == nil {
			break
		} else if errors.Is(err, host.ErrDead) {
			c.Fatal(err)
		}
	}
	w.append("4")
	w.want("1", "2", "3", "4")
}

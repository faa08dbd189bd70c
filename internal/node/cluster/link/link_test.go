package link

import (
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/authority"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/cluster/wire"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// member is a node of a test, and notes the calls of its mesh.
type member struct {
	*Mesh
	node host.Node

	mu     sync.Mutex
	events []string // "+peer", "-peer"
	calls  []uint64 // Frame.Call of received frames
	resend int
}

func join(t *testing.T, number byte, a authority.Authority) *member {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	m := &member{node: host.Node{ID: host.NodeID{number}, Address: listener.Addr().String()}}
	m.Mesh, err = New(Config{
		Self: m.node.ID, Listener: listener, Authority: a, Logger: slog.New(slog.DiscardHandler),
		Connected:    func(p host.NodeID) { m.note("+" + p.String()) },
		Disconnected: func(p host.NodeID) { m.note("-" + p.String()) },
		Receive: func(_ host.NodeID, f *wire.Frame) {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.calls = append(m.calls, f.Call)
		},
		Resend: func(host.NodeID) {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.resend++
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(m.Close)
	return m
}

func (m *member) note(event string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.events = append(m.events, event)
}

func (m *member) saw(events ...string) func() bool {
	return func() bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		return slices.Equal(m.events, events)
	}
}

func (m *member) received(calls ...uint64) func() bool {
	return func() bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		return slices.Equal(m.calls, calls)
	}
}

func newAuthority(t *testing.T) authority.Authority {
	t.Helper()
	a, err := authority.New()
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func TestNodesExchangeFramesInOrder(t *testing.T) {
	a := newAuthority(t)
	one, two := join(t, 1, a), join(t, 2, a)
	if one.Send(two.node.ID, &wire.Frame{}) {
		t.Error("a frame was sent without a connection")
	}
	nodes := []host.Node{one.node, two.node}
	one.SetNodes(nodes)
	time.Sleep(2 * dialPause) // two does not know one yet, and refuses it
	two.SetNodes(nodes)
	livetest.Eventually(t, "the first node has a link", one.saw("+"+two.node.ID.String()))
	livetest.Eventually(t, "the second node has a link", two.saw("+"+one.node.ID.String()))
	var want []uint64
	for n := range uint64(1000) {
		want = append(want, n)
		if !one.Send(two.node.ID, &wire.Frame{Kind: wire.KindLeave, Call: n}) || !two.Send(one.node.ID, &wire.Frame{Kind: wire.KindLeave, Call: n}) {
			t.Fatal("a frame was not sent")
		}
	}
	livetest.Eventually(t, "the second node has all messages", two.received(want...))
	livetest.Eventually(t, "the first node has all messages", one.received(want...))
}

func TestANodeThatLeavesIsDisconnectedOnce(t *testing.T) {
	a := newAuthority(t)
	one, two, three := join(t, 1, a), join(t, 2, a), join(t, 3, a)
	nodes := []host.Node{one.node, two.node, three.node}
	for _, m := range []*member{one, two, three} {
		m.SetNodes(nodes)
	}
	for _, m := range []*member{one, two, three} {
		livetest.Eventually(t, "the node has two events", func() bool { m.mu.Lock(); defer m.mu.Unlock(); return len(m.events) == 2 })
	}
	two.Send(one.node.ID, &wire.Frame{Call: 7})
	two.Close() // writes the frame
	livetest.Eventually(t, "the message arrives", one.received(7))
	livetest.Eventually(t, "the link is down", func() bool {
		one.mu.Lock()
		defer one.mu.Unlock()
		return slices.Contains(one.events, "-"+two.node.ID.String())
	})
	if three.SetNodes([]host.Node{one.node, three.node}); three.Send(two.node.ID, &wire.Frame{}) {
		t.Error("a frame was sent to a node that is gone")
	}
	if !three.Send(one.node.ID, &wire.Frame{}) {
		t.Error("the connection of the others has broken")
	}
}

func TestABrokenConnectionIsMadeAgain(t *testing.T) {
	a := newAuthority(t)
	one, two := join(t, 1, a), join(t, 2, a)
	nodes := []host.Node{one.node, two.node}
	one.SetNodes(nodes)
	two.SetNodes(nodes)
	peer := two.node.ID.String()
	livetest.Eventually(t, "the link is up", one.saw("+"+peer))
	one.all()[0].fail(errReplaced)
	livetest.Eventually(t, "the link is down and up again", one.saw("+"+peer, "-"+peer, "+"+peer))
}

func TestNodesOfOtherClustersAreRefused(t *testing.T) {
	one, two := join(t, 1, newAuthority(t)), join(t, 2, newAuthority(t))
	nodes := []host.Node{one.node, two.node}
	one.SetNodes(nodes)
	two.SetNodes(nodes)
	if _, err := one.connect(one.all()[0]); err == nil {
		t.Error("a node of another cluster was accepted")
	}
	if _, err := net.Dial("tcp", two.node.Address); err != nil {
		t.Fatal(err) // without TLS: closed after handshakeTime
	}
	if !one.saw()() || !two.saw()() {
		t.Error("nodes of different clusters are connected")
	}
}

func TestMessagesForANodeThatDoesNotReadAreSentAgain(t *testing.T) {
	a := newAuthority(t)
	one, two := join(t, 1, a), join(t, 2, a)
	nodes := []host.Node{one.node, two.node}
	one.SetNodes(nodes)
	two.SetNodes(nodes)
	livetest.Eventually(t, "the link is up", one.saw("+"+two.node.ID.String()))
	two.mu.Lock() // so it does not read
	read := sync.OnceFunc(two.mu.Unlock)
	defer read() // or Close would wait for ever after a failure
	message := &wire.Frame{Kind: wire.KindDeliver, Message: &msg.Message{Payload: msg.Payload{Body: make([]byte, 1<<20)}}}
	for p := one.all()[0]; !p.dropped; {
		if !one.Send(two.node.ID, message) {
			t.Fatal("the connection has broken")
		}
	}
	one.SetNodes(nodes)
	if one.resend != 0 {
		t.Error("messages are sent again before there is room")
	}
	read()
	livetest.Eventually(t, "the first node resends", func() bool { one.SetNodes(nodes); return one.resend > 0 })
}

func TestNodesConnectOnlyIfTheyShareAVersionOfTheProtocol(t *testing.T) {
	a := newAuthority(t)
	newer, old := join(t, 1, a), join(t, 2, a)
	old.SetNodes([]host.Node{newer.node, old.node})
	to := &peer{node: old.node, listed: t.Context()}
	newer.tls.NextProtos = []string{"holdfast/2"}
	if _, err := newer.connect(to); err == nil || !strings.Contains(err.Error(), "no application protocol") {
		t.Errorf("got %v, want an error about the protocol", err)
	}
	newer.tls.NextProtos = []string{"holdfast/2", "holdfast/1"}
	conn, err := newer.connect(to)
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()
}

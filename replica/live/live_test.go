package live

// The tests run nodes over TCP on the loopback interface. Addresses are names, which the test's
// Dial resolves, so no port is bound twice.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/replica"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// puppet runs the functions of a test, and delivers its messages and restored records.
type puppet struct {
	*replica.Context
	deliver func(string)
	link    *replica.Link[string]
	store   *replica.Store[string]
	timer   *replica.Timer
	many    *replica.Each[int, *replica.Store[int]]
}

func newPuppet(c *replica.Context, deliver func(string)) *puppet {
	return &puppet{
		Context: c, deliver: deliver,
		link:  replica.NewLink(c, func(from replica.ID, m string) { deliver(fmt.Sprintf("%v: %.20s", from, m)) }),
		store: replica.NewStore(c, func(r string) { deliver("restored " + r) }),
		timer: replica.NewTimer(c, func() { deliver("timer") }),
		many: replica.NewEach(c.In("many"), 100, func(c *replica.Context, _ int) *replica.Store[int] {
			return replica.NewStore(c, func(int) {})
		}),
	}
}

type cluster struct {
	t     *testing.T
	ports sync.Map // by address
}

type member struct {
	*Node[func(*puppet)]
	t         *testing.T
	delivered chan string
}

func address(id replica.ID) string { return fmt.Sprintf("%v:1", id) }

func (c *cluster) config(self replica.ID, others ...replica.ID) Config {
	peers := map[replica.ID]string{}
	for _, id := range append(others, self) {
		peers[id] = address(id)
	}
	return Config{
		Self: self, Peers: peers, Dir: c.t.TempDir(), Log: must(memory.New(memory.Config{}).Open()).Log(), Logger: slog.New(slog.DiscardHandler),
		Insecure: true,      // the addresses are names that Dial resolves
		silence:  time.Hour, // a slow machine must not cost a connection, and with it messages
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			port, ok := c.ports.Load(address)
			if !ok {
				return nil, errors.New("no such host")
			}
			return new(net.Dialer).DialContext(ctx, network, port.(string))
		},
	}
}

func (c *cluster) try(config Config) (m member, err error) {
	config.Listener = livetest.Listen(c.t)
	c.ports.Store(config.Peers[config.Self], config.Listener.Addr().String())
	delivered := make(chan string, 1<<14)
	system := replica.NewSystem(newPuppet, func(p *puppet, f func(*puppet)) { f(p) })
	node, err := Start(system, config, func(s string) { delivered <- s })
	if err == nil {
		c.t.Cleanup(func() { node.Close() })
	}
	return member{node, c.t, delivered}, err
}

func (c *cluster) start(config Config) member { return must(c.try(config)) }

func (m member) do(f func(*puppet)) { must(0, m.Ask(m.t.Context(), f)) }

func (m member) send(to replica.ID, text string) { m.do(func(p *puppet) { p.link.Send(to, text) }) }

func (m member) want(texts ...string) {
	m.t.Helper()
	for _, want := range texts {
		livetest.Eventually(m.t, "the delivery of "+want, func() bool { return len(m.delivered) > 0 })
		if got := <-m.delivered; got != want {
			m.t.Fatalf("delivered %q, want %q", got, want)
		}
	}
}

// wantOutage waits until the connection to a peer fails with a text. "<nil>" means connected.
func (m member) wantOutage(id replica.ID, text string) {
	m.t.Helper()
	livetest.Eventually(m.t, fmt.Sprintf("%q for %v", text, id), func() bool {
		err, known := m.Statistics().Peers[id]
		return known && strings.Contains(fmt.Sprint(err), text)
	})
}

func (m member) wantEnd(text string) {
	m.t.Helper()
	livetest.Eventually(m.t, "the end of the node", func() bool { return m.Err() != nil })
	if err := m.Close(); !strings.Contains(fmt.Sprint(err), text) || len(m.delivered) > 0 {
		m.t.Fatalf("got %v and %d deliveries, want %q and none", err, len(m.delivered), text)
	}
}

// gatedLog holds each append until its gate opens.
type gatedLog struct {
	host.Log
	entered signal
	gate    context.Context
}

func gate(t *testing.T, config *Config) (entered signal, open func()) {
	ctx, open := context.WithCancel(t.Context())
	entered = newSignal()
	config.Log = gatedLog{config.Log, entered, ctx}
	return entered, open
}

func (l gatedLog) Append(f *host.Frame) error {
	l.entered.raise()
	<-l.gate.Done()
	return l.Log.Append(f)
}

func TestOnlySendNowLeavesBeforeTheSync(t *testing.T) {
	c := &cluster{t: t}
	config := c.config(1, 2)
	entered, open := gate(t, &config)
	n1, n2 := c.start(config), c.start(c.config(2, 1))
	n1.do(func(p *puppet) {
		p.store.Append("promise")
		p.link.Send(2, "late")
		p.link.Send(1, "own")
		p.deliver("done")
		p.link.SendNow(2, "early")
	})
	<-entered
	n2.want("n1: early")
	if len(n1.delivered)+len(n2.delivered) > 0 {
		t.Fatal("an effect has left before the sync")
	}
	open()
	n1.want("done", "n1: own")
	n2.want("n1: late")
}

func TestInstancesShareOneSync(t *testing.T) {
	c := &cluster{t: t}
	config := c.config(1)
	entered, open := gate(t, &config)
	n := c.start(config)
	n.do(func(p *puppet) { p.store.Append("first") })
	<-entered
	for i := range 100 {
		n.do(func(p *puppet) { p.many.At(i).Append(i) })
	}
	n.do(func(p *puppet) { p.timer.Set(0) })
	open()
	n.want("timer")
	if got := n.Statistics().Syncs; got != 2 {
		t.Errorf("%d syncs, want 2", got)
	}
}

func TestSetReplacesAnEarlierTime(t *testing.T) {
	c := &cluster{t: t}
	n := c.start(c.config(1))
	n.do(func(p *puppet) { p.timer.Set(time.Hour) })
	n.do(func(p *puppet) { p.timer.Set(time.Millisecond) })
	n.want("timer")
	n.do(func(p *puppet) { p.timer.Set(0); p.timer.Stop(); p.deliver("stopped") })
	n.want("stopped")
	n.send(1, "end")
	n.want("n1: end")
}

func TestFailuresStopTheNodeWithoutEffects(t *testing.T) {
	c := &cluster{t: t}
	for text, f := range map[string]func(*puppet){
		"disk on fire": func(p *puppet) { p.store.Append("x"); p.deliver("stored") },
		"a bug":        func(p *puppet) { p.deliver("wrong"); p.Check(false, "a bug") },
	} {
		config, store := c.config(1), memory.New(memory.Config{})
		config.Log = must(store.Open()).Log()
		store.FailAppend(errors.New("disk on fire"), false)
		n := c.start(config)
		n.do(f)
		n.wantEnd(text)
		if n.Ask(t.Context(), f) == nil || n.TryAsk(f) {
			t.Error("a stopped node takes a request")
		}
	}
}

func TestDirectoryKeepsRecordsForItsNodeOnly(t *testing.T) {
	c := &cluster{t: t}
	config := c.config(1, 2)
	config.Log = nil
	n := c.start(config)
	n.do(func(p *puppet) {
		p.store.Append("a")
		p.store.Replace("b", "c")
		p.store.Append("d")
		p.deliver("stored")
	})
	n.want("stored")
	must(0, n.Close())
	n = c.start(config)
	n.want("restored b", "restored c", "restored d")
	must(0, n.Close())

	other := config
	other.Self = 2
	if _, err := c.try(other); !strings.Contains(fmt.Sprint(err), "data of another node") {
		t.Errorf("under another ID: got %v, want a refusal", err)
	}
	must(0, os.RemoveAll(filepath.Join(config.Dir, logName)))
	for range 2 {
		if _, err := c.try(config); !errors.Is(err, ErrReplaced) {
			t.Errorf("without its log: got %v, want ErrReplaced", err)
		}
	}
}

func TestNodeWithoutItsDataCannotUseItsOldID(t *testing.T) {
	c := &cluster{t: t}
	config := c.config(1, 2)
	n1, n2 := c.start(config), c.start(c.config(2, 1))
	n1.wantOutage(2, "<nil>")
	must(0, errors.Join(n1.Close(), n2.Close()))
	c.ports.Clear()
	config.Log = c.config(1).Log
	n1, n2 = c.start(config), c.start(c.config(2, 1))
	n2.wantEnd(ErrReplaced.Error())
}

func TestKeyInAnAddressKeepsImpostorsOut(t *testing.T) {
	c := &cluster{t: t}
	first, second := c.config(1, 2), c.config(2, 1)
	first.Peers[2] = must(Key(second.Dir)) + "@" + address(2)
	n1, liar := c.start(first), c.start(c.config(2, 1, 3))
	liar.send(1, "lie")
	n1.send(2, "secret")
	liar.wantOutage(1, "another key")
	n1.wantOutage(2, "n2 has the key")
	n2 := c.start(second)
	n2.send(1, "truth")
	n1.want("n2: truth")
	n2.want("n1: secret")
}

func TestMistypedKeyIsCorrectedInTheFileThatTheErrorNames(t *testing.T) {
	c := &cluster{t: t}
	first, second := c.config(1, 2), c.config(2, 1)
	wrong, right := must(Key(t.TempDir())), must(Key(second.Dir))
	first.Peers[2] = wrong + "@" + address(2)
	must(0, c.start(first).Close())
	c.ports.Clear()
	first.Peers[2], first.Log = right+"@"+address(2), c.config(1).Log
	name := filepath.Join(first.Dir, peersName)
	if _, err := c.try(first); !strings.Contains(fmt.Sprint(err), name) {
		t.Fatalf("got %v, want an error that names %s", err, name)
	}
	must(0, os.WriteFile(name, []byte(strings.Replace(string(must(os.ReadFile(name))), wrong, right, 1)), 0o600))
	c.ports.Clear()
	first.Log = c.config(1).Log
	n1 := c.start(first)
	c.start(second).send(1, "hello")
	n1.want("n2: hello")
}

func TestIncomingConnectionDoesNotBindAnID(t *testing.T) {
	c := &cluster{t: t}
	elsewhere := c.config(2, 1, 3)
	elsewhere.Peers[2], elsewhere.Peers[3] = "elsewhere:1", address(1)
	n1, liar := c.start(c.config(1, 2)), c.start(elsewhere)
	liar.send(1, "lie")
	liar.wantOutage(1, "has not yet reached")
	liar.wantOutage(3, "has another ID")
	c.start(c.config(2, 1)).send(1, "truth")
	n1.want("n2: truth")
}

func TestReachAndIntroductionsAddPeers(t *testing.T) {
	c := &cluster{t: t}
	first, second := c.config(1, 2, 3), c.config(2, 1)
	first.Introductions, second.Introductions = true, true
	n1, n2, wary, n4 := c.start(first), c.start(second), c.start(c.config(3, 1)), c.start(c.config(4, 1, 2))
	n4.wantOutage(1, "does not know this node")
	n1.do(func(p *puppet) { p.Reach(4, address(4)); p.link.Send(4, "welcome") })
	n4.want("n1: welcome")
	n4.send(2, "hello")
	n2.want("n4: hello")
	n1.wantOutage(3, "<nil>")
	n1.send(3, "last")
	wary.want("n1: last")
	if peers := wary.Statistics().Peers; len(peers) != 1 {
		t.Errorf("without Introductions the peers are %v, want only n1", peers)
	}
}

func TestStreamsCarryBytesBetweenKnownNodes(t *testing.T) {
	c := &cluster{t: t}
	config := c.config(2, 1)
	config.Accept = func(from replica.ID, stream net.Conn) {
		defer stream.Close()
		fmt.Fprint(stream, "hello ", from)
	}
	n1, _ := c.start(c.config(1, 2)), c.start(config)
	n1.wantOutage(2, "<nil>")
	if got := must(io.ReadAll(must(n1.Dial(t.Context(), 2)))); string(got) != "hello n1" {
		t.Errorf("read %q, want hello n1", got)
	}
	if _, err := n1.Dial(t.Context(), 9); err == nil {
		t.Error("dialed an unknown node")
	}
}

func TestStalledPeerCostsMessagesButDoesNotStopTheSender(t *testing.T) {
	c := &cluster{t: t}
	config := c.config(2, 1)
	entered, open := gate(t, &config)
	n1, n2 := c.start(c.config(1, 2)), c.start(config)
	n2.do(func(p *puppet) { p.store.Append("stall") })
	<-entered
	for i := 0; n2.TryAsk(func(*puppet) {}); i++ {
		if i == inputsMax {
			t.Fatal("the queue of requests has no bound")
		}
	}
	n1.wantOutage(2, "<nil>")
	large, sent := strings.Repeat(" ", 1<<20), 0
	for ; n1.Statistics().Lost == 0; sent++ {
		if sent*len(large) > 8*queueBytesMax {
			t.Fatalf("%d MiB wait, want a bound", sent)
		}
		text := fmt.Sprint(sent, large)
		n1.do(func(p *puppet) { p.link.Send(2, text); p.deliver("sent") })
		n1.want("sent")
	}
	open()
	for i := range sent - 1 {
		n2.want(fmt.Sprintf("n1: %-20d", i))
	}
}

func TestSilentConnectionIsReplaced(t *testing.T) {
	c := &cluster{t: t}
	config := c.config(1, 2)
	config.silence = heartbeatPause / 2
	dial, dials := config.Dial, new(atomic.Int64)
	config.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		dials.Add(1)
		return dial(ctx, network, address)
	}
	c.start(c.config(2, 1))
	c.start(config).wantOutage(2, "<nil>")
	before := dials.Load()
	livetest.Eventually(t, "another dial", func() bool { return dials.Load() > before })
}

func TestParsePeers(t *testing.T) {
	for list, want := range map[string]string{
		"a:1,b:2,5=e:3,[::1]:4": "map[n1:a:1 n2:b:2 n5:e:3 n6:[::1]:4]",
		"a":                     "want HOST:PORT",
		"abc@a:1":               "64 digits",
		"0=a:1":                 "invalid ID",
		"a:1,1=b:1":             "n1 has two addresses",
	} {
		if got := fmt.Sprint(ParsePeers(list)); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", list, got, want)
		}
	}
}

func TestSuccessorAtAnAddressIsNoMistakeInTheList(t *testing.T) {
	c := &cluster{t: t}
	first, successor, misplaced := c.config(1, 2, 3), c.config(4, 1), c.config(5, 1, 3)
	first.Peers[2], first.Peers[3] = address(4), address(5)
	c.start(successor)
	c.start(misplaced)
	n1 := c.start(first)
	n1.wantOutage(2, errSuccessor.Error())
	n1.wantOutage(3, "give all nodes the same list")
}

// TestRefusalsOfClientsDoNotStopANode has peers that know another key for n1.
func TestRefusalsOfClientsDoNotStopANode(t *testing.T) {
	c := &cluster{t: t}
	refuser := func(id replica.ID) {
		config := c.config(id, 1)
		config.Peers[1] = must(Key(t.TempDir())) + "@" + address(1)
		c.start(config)
	}
	config := c.config(1, 2, 3, 4)
	config.Nodes = []replica.ID{1, 2}
	n1 := c.start(config)
	for _, client := range []replica.ID{3, 4} {
		refuser(client)
		n1.wantOutage(client, impostor.String())
	}
	if err := n1.Err(); err != nil {
		t.Fatal(err)
	}
	refuser(2)
	n1.wantEnd(ErrReplaced.Error())
}

// n6 and n7 have replaced members, and n2 is the last of the first four.
func TestLastOfTheFirstNodesCannotStopANewcomer(t *testing.T) {
	c := &cluster{t: t}
	config := c.config(5, 2, 6, 7)
	config.Nodes = []replica.ID{1, 2, 3, 4}
	n5 := c.start(config)
	config = c.config(2, 5)
	config.Peers[5] = must(Key(t.TempDir())) + "@" + address(5)
	c.start(config)
	n5.wantOutage(2, impostor.String())
	n5.loop.countRefusals()
	if err := n5.Err(); err != nil {
		t.Fatal(err)
	}
}

// n3 lies outside Nodes too, as a member that joins does.
func TestOnlyClientsCannotSendLargeMessages(t *testing.T) {
	c := &cluster{t: t}
	config := c.config(1, 2, 3)
	config.Nodes, config.Clients = []replica.ID{1}, []replica.ID{2}
	n1, n2, n3 := c.start(config), c.start(c.config(2, 1)), c.start(c.config(3, 1))
	large := strings.Repeat("x", clientBytesMax)
	n2.wantOutage(1, "<nil>")
	n2.send(1, large)
	livetest.Eventually(t, "a small message of the client", func() bool {
		n2.send(1, "small")
		return len(n1.delivered) > 0
	})
	n1.want("n2: small")
	n3.wantOutage(1, "<nil>")
	n3.send(1, large)
	livetest.Eventually(t, "the large message of n3", func() bool { return len(n1.delivered) > 0 && <-n1.delivered == "n3: "+large[:20] })
}

func TestFewMessagesOfAClientWait(t *testing.T) {
	c := &cluster{t: t}
	config := c.config(1, 2)
	config.Clients = []replica.ID{2}
	n1, n2 := c.start(config), c.start(c.config(2, 1))
	n2.wantOutage(1, "<nil>")
	stalled, resume := context.WithCancel(t.Context())
	defer resume()
	entered := newSignal()
	n1.do(func(*puppet) { entered.raise(); <-stalled.Done() })
	<-entered
	const sent = 100
	n2.do(func(p *puppet) {
		for i := range sent {
			p.link.Send(1, fmt.Sprint(i))
		}
	})
	network := &n1.loop.network
	livetest.Eventually(t, "a full inbox", func() bool { return network.peers()[2].inboxBytes.Load() > queueBytesMax })
	if waiting := len(network.inbox); waiting > clientMessagesMax {
		t.Errorf("%d messages wait, want at most %d", waiting, clientMessagesMax)
	}
	resume()
	for i := range sent {
		n1.want(fmt.Sprint("n2: ", i))
	}
}

func TestClientsAreFixedPeersOutsideNodes(t *testing.T) {
	config := (&cluster{t: t}).config(1, 2)
	config.Clients = []replica.ID{2}
	if nodes := config.withDefaults().Nodes; len(nodes) != 1 || config.Validate() != nil {
		t.Errorf("got the nodes %v and %v, want only n1", nodes, config.Validate())
	}
	config.Nodes, config.Clients, config.Introductions = []replica.ID{1, 2}, []replica.ID{2, 3}, true
	for _, want := range []string{"Clients has n2", "Clients has n3", "Introductions off"} {
		if err := config.Validate(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

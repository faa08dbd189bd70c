package byzantine

// These tests play all peers of n4, for schedules that are too rare for seeds.

import (
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/replica"
)

type script struct {
	t      *testing.T
	boot   func(replica.Setup) *replica.Node
	node   *replica.Node
	stores replica.Stores
}

func newScript(t *testing.T, boot func(replica.Setup) *replica.Node) *script {
	s := &script{t: t, boot: boot, stores: replica.Stores{}}
	s.restart()
	return s
}

func (s *script) restart() {
	s.node = s.boot(replica.Setup{Self: 4, Nodes: []replica.ID{1, 2, 3, 4}, Stores: clone(s.stores)})
	s.step(replica.Input{Kind: replica.Start})
}

func (s *script) step(in replica.Input) []replica.Message {
	e, bug := s.node.Step(in)
	if bug != nil || e.Dropped != nil || len(e.Accusations) > 0 {
		s.t.Fatalf("%v: got %v and %+v", in, bug, e)
	}
	sent := slices.Clone(e.Sends)
	if s.stores.Apply(e.Writes); s.node.Unsynced() {
		sent = append(sent, s.step(replica.Input{Kind: replica.Synced})...)
	}
	return sent
}

func (s *script) tell(from replica.ID, m any) []replica.Message {
	return s.step(replica.Input{Kind: replica.Receive, From: from, Value: m})
}

func (s *script) vote(st statement, voters ...replica.ID) (sent []replica.Message) {
	for _, id := range voters {
		sent = append(sent, s.tell(id, message{Vote: new(voteOf(id, st))})...)
	}
	return sent
}

func voteOf(id replica.ID, s statement) vote {
	return vote{s, id, SimulatedKeys(id).Sign(digestOf("vote", s))}
}

func signed(s statement, signers ...replica.ID) certificate {
	c := certificate{s, map[replica.ID][]byte{}}
	for _, id := range signers {
		c.Signatures[id] = voteOf(id, s).Signature
	}
	return c
}

// proposalOf returns a proposal of n1, with its own requests.
func proposalOf(at Position, numbers ...uint64) (p proposal) {
	for _, number := range numbers {
		r := request{Node: 1, Number: number}
		r.Signature = SimulatedKeys(1).Sign(r.digest())
		p.Batch = append(p.Batch, r)
	}
	p.Votes = signed(statement{Kind: prepare, At: at, Digest: digestOf("batch", p.Batch)}, 1)
	return p
}

var leaveFirstView = statement{Kind: suspect, At: Position{View: 1}}

// proposed returns a script in which n4 has accepted a proposal for the first slot.
func proposed(t *testing.T, numbers ...uint64) (*script, proposal) {
	s, p := newScript(t, four.system().Boot), proposalOf(Position{0, 1}, numbers...)
	s.tell(1, message{Proposal: new(p)})
	return s, p
}

func TestNodeDoesNotCommitAfterItsReport(t *testing.T) {
	s, p := proposed(t, 0)
	s.vote(leaveFirstView, 2, 3)
	if sent := s.vote(p.Votes.Statement, 2, 3); len(sent) > 0 {
		t.Errorf("got %v, want no message", sent)
	}
}

func TestLockIsReportedAfterARestart(t *testing.T) {
	s, p := proposed(t, 0)
	s.vote(p.Votes.Statement, 2)
	s.restart()
	if sent := s.vote(leaveFirstView, 2, 3); len(sent) != 1 || sent[0].Value.(message).Handover.Lock.at() != p.at() {
		t.Errorf("got %v, want a report with the lock %+v", sent, p.at())
	}
}

func TestLeaderCannotRepeatOrReorderRequests(t *testing.T) {
	s, p := proposed(t, 1, 0, 0)
	s.vote(commitOf(p), 1, 2, 3)
	if got := s.node.Root().(honest).index; got != 1 {
		t.Errorf("got %d entries, want 1", got)
	}
}

func TestNewViewRevealsTheCommitsBeforeItsLock(t *testing.T) {
	s, p := proposed(t, 0)
	s.vote(leaveFirstView, 2, 3)
	lock := proposalOf(Position{0, 2}, 1)
	lock.Votes, lock.Previous = signed(lock.Votes.Statement, 1, 2, 3), signed(commitOf(p), 1, 2, 3)
	var m message
	for id := range replica.ID(3) {
		m.NewView = append(m.NewView, handover{voteOf(id+1, statement{Kind: report, At: leaveFirstView.At, Lock: lock.at()}), lock})
	}
	if s.tell(2, m); s.node.Root().(honest).index != 1 {
		t.Error("the first slot is not applied")
	}
}

func TestHighestLockIsChosenBySlotAndThenByView(t *testing.T) {
	var handovers []handover
	for _, at := range []Position{{1, 5}, {3, 5}, {2, 5}, {4, 4}} {
		handovers = append(handovers, handover{Lock: proposalOf(at)})
	}
	if got := highestLock(handovers).at(); got != (Position{3, 5}) {
		t.Errorf("got %+v, want slot 5 of view 3", got)
	}
}

func TestAllEchoesNoSecondValueAfterARestart(t *testing.T) {
	s := newScript(t, replica.NewSystem(func(c *replica.Context, _ func(string)) *All[string] {
		return NewAll(c, func(replica.ID, string) {})
	}, func(*All[string], string) {}).Boot)
	for i, want := range []int{3, 0} {
		if sent := s.tell(1, numbered[string]{1, 0, Message[string]{Initial, sides[i]}}); len(sent) != want {
			t.Errorf("%s: got %v, want %d echoes", sides[i], sent, want)
		}
		s.restart()
	}
}

func TestBrachaIgnoresLargeValuesAndComparesContents(t *testing.T) {
	s := newScript(t, replica.NewSystem(func(c *replica.Context, deliver func(*string)) *Bracha[*string] {
		return NewBracha(c, 1, deliver)
	}, (*Bracha[*string]).Send).Boot)
	if sent := s.tell(1, Message[*string]{Initial, new(string(make([]byte, EntryBytesMax)))}); len(sent) > 0 {
		t.Error("the large value is repeated")
	}
	s.tell(2, Message[*string]{Ready, new("a")})
	if sent := s.tell(3, Message[*string]{Ready, new("a")}); len(sent) == 0 {
		t.Error("two equal votes are counted apart")
	}
}

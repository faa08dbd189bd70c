package relay

import (
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/cluster/wire"
)

// bench is one relay with two log groups of two partitions each, and all that it does.
type bench struct {
	*Relay
	t        testing.TB
	now      msg.Time
	frames   []*wire.Frame // sent, to any node
	commands []msg.Command // given to local groups
	replies  []msg.Reply   // to the caller that bench is
	expired  bool          // the lease
}

var _ msg.Waiter = (*bench)(nil)

var here, there = host.NodeID{1}, host.NodeID{2}

func newBench(t testing.TB) *bench {
	b := &bench{t: t, now: msg.Time(time.Hour)}
	b.Relay = New(Config{
		Partitions: 4, Groups: 2,
		Send:    func(_ host.NodeID, f *wire.Frame) bool { b.frames = append(b.frames, f); return true },
		Admit:   func(r *msg.Request) *msg.Error { return r.Err },
		Changes: func(r *msg.Request) bool { return r.Operation == msg.OperationCall },
		Lease:   func() bool { return !b.expired },
		Now:     func() msg.Time { return b.now },
	})
	return b
}

func (b *bench) Answer(r msg.Reply) { b.replies = append(b.replies, r) }

func (b *bench) command(_ msg.Partition, c msg.Command) { b.commands = append(b.commands, c) }

// ask sends a request for partition 1, which belongs to log group 1.
func (b *bench) ask(o msg.Operation) {
	b.Command(1, msg.Command{Kind: msg.CommandRequest, Request: &msg.Request{Operation: o}, Waiter: b})
}

// leave stops waiting for the reply to the request of ask.
func (b *bench) leave() {
	b.Command(1, msg.Command{Kind: msg.CommandLeave, Request: &msg.Request{}, Waiter: b})
}

// takeFrames returns the frames of a kind since the last call.
func (b *bench) takeFrames(k wire.Kind) (list []*wire.Frame) {
	list = slices.DeleteFunc(b.frames, func(f *wire.Frame) bool { return f.Kind != k })
	b.frames = nil
	return list
}

// takeCommands returns the commands of a kind to local groups since the last call.
func (b *bench) takeCommands(k msg.CommandKind) (list []msg.Command) {
	list = slices.DeleteFunc(b.commands, func(c msg.Command) bool { return c.Kind != k })
	b.commands = nil
	return list
}

func (b *bench) wantReplies(want int, code string) {
	b.t.Helper()
	if len(b.replies) != want {
		b.t.Fatalf("got %d replies, want %d", len(b.replies), want)
	}
	if want > 0 && code != codeOf(b.replies[want-1]) {
		b.t.Fatalf("got error %v, want code %q", b.replies[want-1].Err, code)
	}
}

func codeOf(r msg.Reply) string {
	if r.Err == nil {
		return ""
	}
	return r.Err.Code
}

func (b *bench) opened(node host.NodeID, epoch msg.Epoch) {
	b.Receive(node, &wire.Frame{Kind: wire.KindOpened, Group: 1, Epoch: epoch})
}

func (b *bench) closed(node host.NodeID, epoch msg.Epoch) {
	b.Receive(node, &wire.Frame{Kind: wire.KindClosed, Group: 1, Epoch: epoch})
}

// one returns the only element of a list.
func one[T any](t testing.TB, list []T) T {
	t.Helper()
	if len(list) != 1 {
		t.Fatalf("got %d, want 1", len(list))
	}
	return list[0]
}

func TestARequestIsRepeatedAtTheNextOwnerWithItsIdentity(t *testing.T) {
	b := newBench(t)
	b.ask(msg.OperationCall)
	b.Open(1, 1, b.command)
	first := one(t, b.takeCommands(msg.CommandRequest))
	b.Close(1)
	first.Waiter.Answer(msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "the log has failed")})
	b.wantReplies(0, "")

	b.Connected(there)
	b.opened(there, 2)
	second := one(t, b.takeFrames(wire.KindRequest))
	if first.Request.Identity.IsZero() || first.Request.Identity != second.Request.Identity {
		t.Fatalf("got identities %v and %v, want the same one", first.Request.Identity, second.Request.Identity)
	}
	b.Receive(there, &wire.Frame{Kind: wire.KindReply, Call: second.Call, Reply: &msg.Reply{}})
	b.Receive(there, &wire.Frame{Kind: wire.KindReply, Call: second.Call, Reply: &msg.Reply{}})
	first.Waiter.Answer(msg.Reply{})
	b.wantReplies(1, "")

	b.ask(msg.OperationCall)
	next := one(t, b.takeFrames(wire.KindRequest)).Request.Identity
	if next.Session != first.Request.Identity.Session || next.SessionNumber != 2 {
		t.Errorf("got identity %v after %v, want the next of the session", next, first.Request.Identity)
	}
}

// TestAnOpeningThatIsOverIsNotFollowed: announcements may overtake each other.
func TestAnOpeningThatIsOverIsNotFollowed(t *testing.T) {
	for epoch, want := range map[msg.Epoch]int{1: 2, 2: 2, 3: 1} {
		b := newBench(t)
		b.closed(there, 2)
		b.opened(there, epoch)
		if missing := b.Missing(); len(missing) != want {
			t.Errorf("after epoch %d, groups %v have no route, want %d", epoch, missing, want)
		}
	}
}

// TestNodesWithoutTheNextOwnerLearnThatAnOpeningIsOver: they would send their requests to the
// last owner for ever.
func TestNodesWithoutTheNextOwnerLearnThatAnOpeningIsOver(t *testing.T) {
	b := newBench(t)
	b.Connected(there)
	b.Open(1, 4, b.command)
	b.opened(host.NodeID{3}, 5)
	if f := one(t, b.takeFrames(wire.KindClosed)); f.Group != 1 || f.Epoch != 4 {
		t.Errorf("got the end of epoch %d of group %d, want 4 of 1", f.Epoch, f.Group)
	}
}

func TestHeldRepliesOfAClosedGroupAreDropped(t *testing.T) {
	b := newBench(t)
	b.Open(1, 1, b.command)
	b.ask(msg.OperationPeek)
	b.expired = true
	one(t, b.takeCommands(msg.CommandRequest)).Waiter.Answer(msg.Reply{})
	b.wantReplies(0, "")
	b.Close(1)
	b.expired = false
	b.Confirm()
	b.wantReplies(0, "")
	b.Open(1, 2, b.command)
	one(t, b.takeCommands(msg.CommandRequest)).Waiter.Answer(msg.Reply{})
	b.wantReplies(1, "")
}

// TestHeldRepliesNeedNoMemoryWhenTheirCallersHaveLeft: the database may be away for hours.
func TestHeldRepliesNeedNoMemoryWhenTheirCallersHaveLeft(t *testing.T) {
	b := newBench(t)
	b.Open(1, 1, func(_ msg.Partition, c msg.Command) {
		if c.Kind == msg.CommandRequest {
			c.Waiter.Answer(msg.Reply{})
		}
	})
	b.expired = true
	for range 3 {
		b.ask(msg.OperationPeek)
		b.leave()
	}
	if calls := len(b.groups[1].calls); calls > 0 {
		t.Errorf("%d requests are left", calls)
	}
	b.expired = false
	b.Confirm()
	b.wantReplies(0, "")
}

// TestACallerThatLeavesDuringARepeatLeavesTheGroup: the group must not wait for it.
func TestACallerThatLeavesDuringARepeatLeavesTheGroup(t *testing.T) {
	b := newBench(t)
	b.ask(msg.OperationResult)
	b.Open(1, 1, func(p msg.Partition, c msg.Command) {
		if c.Kind == msg.CommandRequest {
			b.leave() // before the group has the request
		}
		b.command(p, c)
	})
	if last := b.commands[len(b.commands)-1]; last.Kind != msg.CommandLeave || last.Waiter != b.commands[0].Waiter {
		t.Errorf("the last command has kind %d, want that the caller leaves", last.Kind)
	}
}

// TestErrorsSayWhetherTheRequestMayHaveBeenProcessed checks the errors that the relay makes.
func TestErrorsSayWhetherTheRequestMayHaveBeenProcessed(t *testing.T) {
	for _, c := range []struct {
		name string
		fail func(*bench)
		want string
	}{
		{"no owner yet", func(b *bench) {
			b.ask(msg.OperationCall)
			b.pass(31 * time.Second)
		}, "partition 1 had no reachable owner for 30 s: the request was not sent; try again later"},
		{"no owner any more", func(b *bench) {
			b.Open(1, 1, b.command)
			b.ask(msg.OperationCall)
			b.pass(time.Minute)
			b.Close(1)
			b.pass(29 * time.Second)
			b.wantReplies(0, "")
			b.pass(time.Second)
		}, "partition 1 had no reachable owner for 30 s: the request may have been processed; try again later"},
		{"another owner after a long time", func(b *bench) {
			b.Open(1, 1, b.command)
			b.ask(msg.OperationCall)
			b.pass(6 * time.Minute)
			b.opened(there, 2)
		}, "partition 1 has a new owner, and the request is too old to be repeated there: the request may have been processed; try again later"},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := newBench(t)
			c.fail(b)
			b.wantReplies(1, msg.CodeUnavailable)
			if got := b.replies[0].Err.Message; got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
}

func (b *bench) pass(d time.Duration) {
	b.now += msg.Time(d)
	b.Expire()
}

// TestAReplyWithoutALeaseWaitsForALaterBeat: the process stands still during a beat, and others
// may take over meanwhile.
func TestAReplyWithoutALeaseWaitsForALaterBeat(t *testing.T) {
	b := newBench(t)
	b.Open(1, 1, b.command)
	b.BeginBeat()
	b.expired = true
	b.ask(msg.OperationPeek)
	one(t, b.takeCommands(msg.CommandRequest)).Waiter.Answer(msg.Reply{})
	b.Confirm()
	b.wantReplies(0, "")
	b.BeginBeat()
	b.Confirm()
	b.wantReplies(1, "")
}

func TestEarlierEpochsCountAfterForgetEpochs(t *testing.T) {
	b := newBench(t)
	b.closed(there, 5)
	b.ask(msg.OperationCall)
	b.ForgetEpochs()
	b.opened(there, 2)
	one(t, b.takeFrames(wire.KindRequest))
}

func TestRequestsAreUnavailableDuringALongOutageOfTheDatabase(t *testing.T) {
	b := newBench(t)
	b.Open(1, 1, b.command)
	b.ask(msg.OperationCall)
	b.BeatFailed()
	b.pass(29 * time.Second)
	b.BeatFailed()
	b.wantReplies(0, "")
	b.pass(time.Second)
	b.BeatFailed()
	b.wantReplies(1, msg.CodeUnavailable)
	one(t, b.takeCommands(msg.CommandLeave))
	b.ask(msg.OperationCall)
	b.wantReplies(2, msg.CodeUnavailable)
	b.Confirm()
	b.ask(msg.OperationCall)
	one(t, b.takeCommands(msg.CommandRequest)).Waiter.Answer(msg.Reply{})
	b.wantReplies(3, "")
}

func TestLostReturnsTheTimeOfTheLastRoute(t *testing.T) {
	b := newBench(t)
	never := b.Lost(1)
	b.opened(there, 1)
	routed := b.Lost(1)
	b.now += 5
	b.closed(there, 1)
	b.now += 5
	if got := b.Lost(1); never != 0 || routed != 0 || got != b.now-5 {
		t.Errorf("got %d before the route, %d with it and %d after it, want 0, 0 and %d", never, routed, got, b.now-5)
	}
}

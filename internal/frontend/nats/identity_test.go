//go:build integration

package nats

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-io/holdfast/internal/program/broker"
)

// updateBetweenRestarts changes the time of the stream's creation on NATS 2.9.10, and not on a current server.
func (x *trial) updateBetweenRestarts() {
	x.t.Helper()
	before, config := x.bounds(time.Time{}).ID, x.stream.CachedInfo().Config
	restart := func() {
		x.stop()
		x.start()
		x.js, x.conn = x.other(), x.open(broker.Config{})
	}
	restart()
	_, err := x.js.UpdateStream(x.ctx, config)
	check(x.t, err)
	restart()
	x.stream, err = x.js.Stream(x.ctx, "s")
	check(x.t, err)
	if x.js.Conn().ConnectedServerVersion() == "2.9.10" && x.bounds(time.Time{}).ID == before {
		x.t.Fatal("the stream has kept its id, so the test shows nothing")
	}
}

func TestSourceContinuesAfterAnUpdateBetweenRestarts(t *testing.T) {
	x := newTrial(t, jetstream.StreamConfig{}, "")
	await := x.serve()
	await(setPayments, "")
	x.add(2, payment)
	x.wantBalance(await, 2)

	x.updateBetweenRestarts()
	await("GET sources/in", x.bounds(time.Time{}).ID)
	x.add(1, payment)
	x.wantBalance(await, 3)

	check(t, x.js.DeleteStream(x.ctx, "s"))
	_, err := x.js.CreateStream(x.ctx, x.stream.CachedInfo().Config)
	check(t, err)
	x.add(5, payment)
	await("GET sources/in", "the position is lost")
	await("GET entities/box/ada", `"state":300`)
}

// positionAt reads from one sequence until it has a stamp and is at another.
func (x *trial) positionAt(from, next uint64) broker.Position {
	x.t.Helper()
	r := x.reader(from)
	defer r.Close()
	for {
		b, err := r.Read(x.ctx, 1000, 1<<20)
		check(x.t, err)
		if b.Next[0] == next {
			return broker.Position{ID: b.ID, Next: b.Next, Stamps: b.Stamps}
		}
	}
}

func TestPositionKnowsItsStreamByItsLastMessage(t *testing.T) {
	for name, leave := range map[string]func(*trial) broker.Position{
		"at the newest": func(x *trial) broker.Position { return x.positionAt(4, 4) },
		"behind a deleted message": func(x *trial) broker.Position {
			check(x.t, x.stream.DeleteMsg(x.ctx, 3))
			return x.positionAt(1, 4)
		},
		"in an emptied stream": func(x *trial) broker.Position {
			at := x.positionAt(1, 4)
			check(x.t, x.stream.Purge(x.ctx))
			return at
		},
	} {
		t.Run(name, func(t *testing.T) {
			x := newTrial(t, jetstream.StreamConfig{}, "")
			x.add(3, "a")
			at := leave(x)
			x.updateBetweenRestarts()

			r, err := x.conn.OpenReader(x.ctx, "source", "s", at)
			check(t, err)
			defer r.Close()
			x.add(1, "b")
			x.wantOffsets(r, 5, "[4]")
		})
	}
}

func TestStampDoesNotMatchAStreamThatWasCreatedAgain(t *testing.T) {
	x := newTrial(t, jetstream.StreamConfig{}, "")
	x.add(3, "a")
	at := x.positionAt(1, 4)
	check(t, x.js.DeleteStream(x.ctx, "s"))
	_, err := x.js.CreateStream(x.ctx, x.stream.CachedInfo().Config)
	check(t, err)

	for range 5 {
		_, err := x.conn.OpenReader(x.ctx, "source", "s", at)
		if !errors.Is(err, broker.ErrPositionLost) || !strings.Contains(err.Error(), "was created at") {
			t.Errorf("got %v, want a lost position", err)
		}
		x.add(1, "a")
	}
}

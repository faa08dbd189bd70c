package viewsink_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

var errBadRow = errors.New("the row is bad")

func (r *rig) awaitRefusal(name, user string) {
	r.await("a refusal of "+user, func() bool {
		s := r.sink(name)
		return s.Refused && strings.Contains(s.Problem, `room "a" in group "`+user+`"`)
	})
}

// refuseRows corrects a refused row in the first copy and later, skips two neighbours, and redelivers them.
func (r *rig) refuseRows(ctx context.Context, name string) {
	for range 2 {
		r.change("a", "ada", "bad", "eve")
		r.set(name)
		r.awaitRefusal(name, "bad")
		r.changeAny()
		r.change("a", "ada", "eve")
		r.wantCopied(name)
	}
	r.change("a", "ada", "bad1", "bad2", "eve")
	all := r.model["a"]
	for _, user := range all.Users[1:3] {
		r.skip(ctx, name, user)
	}
	r.model["a"] = room{[]string{"ada", "eve"}, all.N}
	r.wantCopied(name)
	var letters []msg.DeadLetter
	r.await("two dead letters", func() bool {
		letters = r.Do(ctx, &msg.Request{Operation: msg.OperationDeadLetters, Limit: 10}).DeadLetters
		return len(letters) == 2
	})
	r.model["a"], r.isStrict = all, false
	r.Do(ctx, &msg.Request{Operation: msg.OperationRedeliver, Invocation: letters[0].ID}) // a repeat does not find it
	r.await("the skipped rows", func() bool { return r.differences(name) == "" })
}

func TestRefusedRowsAreCorrectedOrSkippedInEveryWorld(t *testing.T) {
	for seed := range uint64(fulltest.Count(4, 12)) {
		r := &rig{config: world.Config{Seed: seed, Rates: fault.All(), Calm: time.Minute}, faults: 10, isStrict: true}
		if seed%3 == 2 {
			r.config.Nodes = 3
		}
		if result := r.run(func(ctx context.Context) { r.refuseRows(ctx, []string{"table", "topic"}[seed%2]) }); result.Violation != "" {
			t.Fatalf("seed %d: %s", seed, result.Violation)
		}
	}
}

func TestRefusedRowRepeatsNoNeighbourAndHoldsUpNoOtherPartition(t *testing.T) {
	play(t, func(r *rig, _ context.Context) {
		r.set("topic")
		r.wantCopied("topic")
		before := len(r.broker.Records("seats"))
		r.isStrict = true
		r.change("a", "ada", "bad")
		r.awaitRefusal("topic", "bad")
		other := "b"
		for msg.PartitionOf(msg.Ref{Kind: "room", Key: other}, "", partitions) == msg.PartitionOf(msg.Ref{Kind: "room", Key: "a"}, "", partitions) {
			other += "b"
		}
		r.change(other, "eve")
		r.client.Sleep(2 * time.Minute)
		got := len(r.broker.Records("seats")) - before
		r.check(got == 2 && r.consume()["eve "+other].value > 0, "got %d records and the rows %v, want those of ada and eve once", got, r.consume())
		r.isStrict = false
		r.wantCopied("topic")
		r.wantCopied("table")
	})
}

func (r *rig) skip(ctx context.Context, name, user string) {
	r.await("the skip of "+user, func() bool { r.awaitRefusal(name, user); return r.operator.SkipInSink(ctx, name) == nil })
}

func (r *rig) wantLetters(ctx context.Context, want int) {
	r.client.Sleep(time.Minute)
	r.await(fmt.Sprint(want, " dead letters"), func() bool {
		return len(r.Do(ctx, &msg.Request{Operation: msg.OperationDeadLetters, Limit: 10}).DeadLetters) == want
	})
}

// skipInCopy skips a row that the target has from an earlier incarnation.
func (r *rig) skipInCopy(ctx context.Context, name string) {
	r.change("a", "ada", "bad")
	r.set(name)
	r.wantCopied(name)
	r.isStrict = true
	r.must(r.operator.SeekSink(ctx, name, connect.Seek{To: connect.Oldest}))
	r.skip(ctx, name, "bad")
	r.wantCopied(name)
}

// skipMoves moves a row from one group through refused ones to another. Other rows lie between its places.
func (r *rig) skipMoves(ctx context.Context, name, from string, to ...string) {
	r.change("a", from)
	r.wantCopied(name)
	earlier := r.model["a"]
	r.must(r.operator.PauseSink(ctx, name))
	for range 8 {
		r.changeAny()
	}
	r.change("a", "bad1")
	r.must(r.operator.ResumeSink(ctx, name))
	r.awaitRefusal(name, "bad1")
	for _, user := range []string{"bad2", "bad2", "bad3"} {
		r.change("a", user)
		r.skip(ctx, name, user)
		r.model["a"] = earlier
		r.wantCopied(name)
	}
	r.change("a", to...)
	r.wantCopied(name)
}

func TestSkipKeepsTheEarlierRowUntilItsNextChangeInEveryWorld(t *testing.T) {
	for seed := range uint64(fulltest.Count(4, 12)) {
		r, name := &rig{config: world.Config{Seed: seed, Rates: fault.All(), Calm: time.Minute}, faults: 10}, []string{"table", "topic"}[seed%2]
		if seed%3 == 2 {
			r.config.Nodes = 3
		}
		result := r.run(func(ctx context.Context) {
			r.skipInCopy(ctx, name)
			r.skipMoves(ctx, name, "abe", "eve")
			r.skipMoves(ctx, name, "zoe", "zoe")
			r.skipMoves(ctx, name, "abe")
			r.wantLetters(ctx, 10)
		})
		if result.Violation != "" {
			t.Fatalf("seed %d: %s", seed, result.Violation)
		}
	}
}

func TestSkipAfterACorrectionLeavesNoDeadLetter(t *testing.T) {
	for _, correct := range []func(*rig){func(r *rig) { r.change("a", "eve") }, func(r *rig) { r.isStrict = false }} {
		play(t, func(r *rig, ctx context.Context) {
			r.isStrict = true
			r.change("a", "bad")
			r.awaitRefusal("table", "bad")
			r.must(r.operator.PauseSink(ctx, "table"))
			correct(r)
			r.must(r.operator.SkipInSink(ctx, "table"))
			r.must(r.operator.ResumeSink(ctx, "table"))
			r.wantCopied("table")
			r.wantLetters(ctx, 0)
		})
	}
}

func TestSkipsAreBoundedAndACorrectionMakesRoom(t *testing.T) {
	play(t, func(r *rig, ctx context.Context) {
		r.isStrict = true
		long := strings.Repeat("x", 1000)
		var err *msg.Error
		for n := 0; err == nil && n < 100; n++ {
			r.change(fmt.Sprint(n), long)
			r.await("no lag", func() bool { return r.sink("table").Lag == 0 })
			r.change(fmt.Sprint(n), "bad"+long)
			r.await("a refusal", func() bool { return r.sink("table").Refused })
			err = r.operator.SkipInSink(ctx, "table")
		}
		r.check(err != nil && strings.Contains(err.Message, "no room for more"), "got %v, want a refused skip", err)
		for n := range 10 {
			r.change(fmt.Sprint(n))
		}
		r.await("room for the skip", func() bool { return r.operator.SkipInSink(ctx, "table") == nil })
	})
}

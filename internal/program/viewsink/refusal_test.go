package viewsink_test

import (
	"context"
	"errors"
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
		r.await("the skip of "+user, func() bool { r.awaitRefusal(name, user); return r.operator.SkipInSink(ctx, name) == nil })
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

func TestCopyCompletesAfterASkipAndRemovesTheEarlierRow(t *testing.T) {
	play(t, func(r *rig, ctx context.Context) {
		r.change("a", "ada", "bad")
		r.wantCopied("table")
		r.isStrict = true
		r.must(r.operator.SeekSink(ctx, "table", connect.Seek{To: connect.Oldest}))
		r.awaitRefusal("table", "bad")
		r.must(r.operator.SkipInSink(ctx, "table"))
		r.model["a"] = room{[]string{"ada"}, r.n}
		r.wantCopied("table")
	})
}

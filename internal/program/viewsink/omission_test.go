package viewsink_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
)

// skipTo skips the change of a room to one refused row, and checks that the target keeps the earlier rows.
func (r *rig) skipTo(ctx context.Context, name, user string) {
	earlier := r.model["a"]
	r.isStrict = true
	r.change("a", user)
	r.skip(ctx, name, user)
	r.model["a"] = earlier
	r.wantCopied(name)
}

// changeUsers is change without new values for the rows that stay. No other room may have changed since.
func (r *rig) changeUsers(users ...string) {
	r.n--
	r.change("a", users...)
}

// crashAsOmissionEnds ends the process after the target has deleted a kept row, in the activity or in the turn that gets
// its result. A backlog of rows comes first in that set.
func (r *rig) crashAsOmissionEnds(ctx context.Context, name string, backlog int, inTurn bool) {
	r.change("a", "zoe")
	r.set(name)
	r.wantCopied(name)
	r.skipTo(ctx, name, "bad1")
	r.must(r.operator.PauseSink(ctx, name))
	for n := 0; backlog > 0; n++ {
		key := fmt.Sprint(n)
		if msg.PartitionOf(msg.Ref{Kind: "room", Key: key}, "", partitions) == msg.PartitionOf(msg.Ref{Kind: "room", Key: "a"}, "", partitions) {
			r.change(key, "abe", "ada", "ali", "amy", "ann")
			backlog -= 5
		}
	}
	r.isStrict = false
	r.change("a", "bad1")
	crash := func() {
		if r.differences(name) == "" {
			r.onRequest, r.onTurn = nil, nil
			r.world.Exit()
		}
	}
	if inTurn {
		r.onTurn = func(*msg.Turn, *msg.Outcome) { crash() }
	} else {
		r.onRequest = func(context.Context) { crash() }
	}
	r.must(r.operator.ResumeSink(ctx, name))
	r.await("the crash", func() bool { return r.onRequest == nil && r.onTurn == nil })
	r.wantCopied(name)
	r.skipTo(ctx, name, "bad2") // an omission that has outlived its end would keep the wrong row
}

func TestOmissionEndsDespiteACrash(t *testing.T) {
	for _, name := range []string{"table", "topic"} {
		for _, backlog := range []int{0, 110} { // more than a window
			for _, inTurn := range []bool{false, true} {
				r := new(rig)
				if result := r.run(func(ctx context.Context) { r.crashAsOmissionEnds(ctx, name, backlog, inTurn) }); result.Violation != "" {
					t.Errorf("%s, backlog %d, in a turn %t: %s", name, backlog, inTurn, result.Violation)
				}
			}
		}
	}
}

func TestOmissionEndsBeforeARefusedRowOfItsEntity(t *testing.T) {
	play(t, func(r *rig, ctx context.Context) {
		r.change("a", "ada")
		r.wantCopied("table")
		r.skipTo(ctx, "table", "bad1")
		r.accepted = "bad1"
		r.change("a", "ada", "bad1", "bad2")
		r.awaitRefusal("table", "bad2")
		r.changeUsers("bad1")
		r.wantCopied("table")
		r.skipTo(ctx, "table", "bad3")
	})
}

func TestEndOfAnOmissionSparesTheOtherSkippedRowsOfItsEntity(t *testing.T) {
	play(t, func(r *rig, ctx context.Context) {
		r.change("a", "bad1", "bad2")
		r.wantCopied("table")
		earlier := r.model["a"]
		skipBoth := func() {
			r.skip(ctx, "table", "bad1")
			r.skip(ctx, "table", "bad2")
			r.model["a"] = earlier
			r.wantCopied("table")
		}
		r.isStrict = true
		r.must(r.operator.SeekSink(ctx, "table", connect.Seek{To: connect.Oldest}))
		skipBoth()
		r.change("a", "bad1", "bad2")
		skipBoth()
		r.changeUsers("bad2")
		r.model["a"] = room{[]string{"bad2"}, earlier.N}
		r.wantCopied("table")
		r.change("a", "eve")
		r.wantCopied("table")
	})
}

func TestCopyCompletesWhileARefusedRowKeepsChanging(t *testing.T) {
	play(t, func(r *rig, ctx context.Context) {
		r.must(r.operator.PauseSink(ctx, "table"))
		r.must(r.operator.SeekSink(ctx, "table", connect.Seek{To: connect.Oldest}))
		r.isStrict = true
		r.onRequest = func(ctx context.Context) {
			r.n++
			body := fmt.Appendf(nil, `{"Users":["bad"],"N":%d}`, r.n)
			world.Do(ctx, &msg.Request{Target: msg.Ref{Kind: "room", Key: "a"}, Handler: "replace", Payload: msg.Payload{ContentType: "application/json", Body: body}})
		}
		r.must(r.operator.ResumeSink(ctx, "table"))
		r.await("the end of the copy", func() bool { return r.n > 1000 || !r.sink("table").Copying })
		r.check(!r.sink("table").Copying, "the sink still copies after %d changes", r.n)
		r.onRequest = nil
	})
}

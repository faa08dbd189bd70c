package partition

import (
	"errors"
	"reflect"
	"testing"
)

func TestShortReadHasTheTurnOfAStep(t *testing.T) {
	b := newBench(t, 1)
	b.update("one", "[1]")
	for n, durable := range []bool{false, true} {
		in := b.request("read", "read", "")
		short := b.loop.Read(0, &in.Command, b.now)
		b.turn(in)
		if !reflect.DeepEqual(short, b.turns[n]) || short.Direct != durable {
			t.Errorf("durable %v: got %+v, want %+v", durable, short, b.turns[n])
		}
		b.sync()
	}
}

func TestShortReadLeavesOtherCasesToTheLoop(t *testing.T) {
	for name, change := range map[string]func(*bench, *Input){
		"a command waits":         func(b *bench, _ *Input) { b.loop.Push(b.request("two", "append", "two")) },
		"a failure waits":         func(b *bench, _ *Input) { b.loop.Push(Input{Kind: InputPoisoned}) },
		"the log has failed":      func(b *bench, _ *Input) { b.turn(Input{Kind: InputPoisoned, Err: errors.New("broken")}) },
		"a timer is due":          func(b *bench, _ *Input) { b.loop.soonest = b.now },
		"there is no entity":      func(_ *bench, in *Input) { in.Command.Request.Target.Key = "other" },
		"it is an update":         func(_ *bench, in *Input) { in.Command.Request.Handler = "append" },
		"the deadline has passed": func(_ *bench, in *Input) { in.Command.Request.Deadline = 1 },
	} {
		b := newBench(t, 1)
		b.update("one", "[1]")
		b.sync()
		in := b.request("read", "read", "")
		change(b, &in)
		if turn := b.loop.Read(0, &in.Command, b.now); turn != nil {
			t.Errorf("%s: got %+v, want no turn", name, turn)
		}
	}
}

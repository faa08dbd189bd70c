//go:build integration

package holdfasttest_test

import (
	"fmt"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// Goal: each function that runs one handler gives it decoded copies, as a server does.

type pantry struct {
	Items   holdfast.Map[string, int]
	Log     holdfast.List[string]
	Notes   map[string]any
	Shelves map[string][]pantryShelf
	Clock   func() int `holdfast:"volatile"`
}

type pantryShelf struct {
	Jars  int
	cache int `holdfast:"volatile"`
}

type delivery struct {
	Extra   map[string]any
	Skipped string `json:"-"`
}

func TestHandlersGetDecodedCopies(t *testing.T) {
	var seen string
	spoil := func(s *pantry, in delivery, writes bool) error {
		seen = fmt.Sprintf("%T %T %q %d %v %d", s.Notes["n"], in.Extra["n"], in.Skipped, s.Clock(), s.Shelves["top"], s.Items.Len())
		s.Notes["more"], in.Extra["more"] = 1, 1
		s.Shelves["top"][0].Jars++
		if writes {
			s.Items.Put("b", 2)
			s.Log.Append("y")
		}
		return errRefused
	}
	for name, run := range map[string]func(pantry, delivery){
		"Turn": func(s pantry, in delivery) {
			holdfasttest.Turn(holdfast.NoResult(func(ctx *holdfast.UpdateContext[pantry], in delivery) error { return spoil(&ctx.State, in, true) }), s, in)
		},
		"Take": func(s pantry, in delivery) {
			holdfasttest.Take(func(ctx *holdfast.EventContext[pantry], in delivery) error { return spoil(&ctx.State, in, true) }, s, in)
		},
		"React": func(s pantry, in delivery) {
			holdfasttest.React(func(m *holdfast.MachineContext[pantry], in delivery) error { return spoil(&m.Data, in, true) }, s, in)
		},
		"Read": func(s pantry, in delivery) {
			_, _ = holdfasttest.Read(holdfast.NoResult(func(ctx *holdfast.ReadContext[pantry], in delivery) error { return spoil(&ctx.State, in, false) }), s, in)
		},
	} {
		state := pantry{Notes: map[string]any{"n": 1}, Shelves: map[string][]pantryShelf{"top": {{3, 4}}}, Clock: func() int { return 9 }}
		state.Items.Put("a", 1)
		state.Log.Append("x")
		in := delivery{map[string]any{"n": 1}, "lost"}
		seen = ""
		run(state, in)
		if want := `float64 float64 "" 9 [{3 4}] 1`; seen != want {
			t.Errorf("%s: the handler has seen %s, want %s", name, seen, want)
		}
		if got, want := fmt.Sprint(state.Items.Len(), state.Log.Len(), state.Notes, state.Shelves, in.Extra), "1 1 map[n:1] map[top:[{3 4}]] map[n:1]"; got != want {
			t.Errorf("%s: the caller has %s, want %s", name, got, want)
		}
	}
}

func TestInputThatNeedsACodecIsPassedAsItIs(t *testing.T) {
	type packed struct{ bits int }
	r := holdfasttest.Turn(func(_ *holdfast.UpdateContext[int], in packed) (int, error) { return in.bits, nil }, 0, packed{5})
	if r.Out != 5 || r.Err != nil {
		t.Errorf("got %d and %v, want 5", r.Out, r.Err)
	}
}

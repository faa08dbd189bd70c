//go:build integration

package endings

import (
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
)

// Goal: a Clear ends the loop over a stored list in which it is called, even if the list is filled again.

type jotter struct{ Lines holdfast.List[int] }

var (
	jotters = holdfast.NewEntity[jotter]("jotter")

	// rewrite replaces the lines when it meets the second one, or if there are none. It returns those that it has met.
	rewrite = holdfast.NewUpdate[[]int, []int](jotters, "rewrite")
)

func rewriteLines(ctx *holdfast.UpdateContext[jotter], next []int) (met []int, _ error) {
	lines := &ctx.State.Lines
	for index, line := range lines.Range(0, len(next)) {
		met = append(met, line)
		if index == 1 {
			lines.Clear()
			lines.Append(next...)
		}
	}
	if met == nil {
		lines.Append(next...)
	}
	return met, nil
}

// rewriteThrice asks for a client before each update.
func rewriteThrice(c func() *holdfast.ClientContext, fatalf func(string, ...any)) {
	var want []int
	for _, next := range [][]int{{1, 2, 3, 4}, {5, 6, 7, 8}, {9, 10, 11, 12}} {
		if met, err := rewrite.Call(c(), "a", next); err != nil || !slices.Equal(met, want) {
			fatalf("got %v and %v, want %v", met, err, want)
		}
		want = next[:2]
	}
}

func TestClearEndsARangeOverAStoredList(t *testing.T) {
	inSite(t, func(s *site) {
		s.serve(rewrite.Handle(rewriteLines))
		rewriteThrice(func() *holdfast.ClientContext { s.crash(); return s.c }, s.Fatalf)
	})
}

func TestClearEndsARangeOverAStoredListInTheSimulator(t *testing.T) {
	holdfasttest.Run(t, holdfast.NewApp("shop", rewrite.Handle(rewriteLines)), func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			rewriteThrice(func() *holdfast.ClientContext { return w.UntilAnswered(c) }, w.Fatalf)
		})
	}, holdfasttest.AllFaults(), holdfasttest.Seeds(5))
}

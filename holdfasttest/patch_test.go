//go:build integration

package holdfasttest_test

import (
	"fmt"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// tallySheet is a large state whose changes are far apart, so that the log has several patches for each.
type tallySheet struct {
	First int
	Rows  []string
	Last  int
}

func (s *tallySheet) mark(n int) {
	for len(s.Rows) < 100 {
		s.Rows = append(s.Rows, fmt.Sprint("row number ", len(s.Rows)))
	}
	s.First += n * n * n
	s.Rows[n*37%100] += "x"
	s.Last -= n
}

// Goal: a state that is logged as several patches is whole after any crash, and a read gets a copy of its own.
// Method: updates and events change it beside a copy in the client, and each read spoils its state.
func TestDistantChangesOfALargeStateSurviveFaults(t *testing.T) {
	sheets := holdfast.NewEntity[tallySheet]("sheet")
	mark := holdfast.NewUpdate[int, holdfast.Void](sheets, "mark")
	show := holdfast.NewRead[holdfast.Void, string](sheets, "show")
	marked := holdfast.NewEvent("marked", func(int) []holdfast.Ref { return []holdfast.Ref{sheets.Ref("a"), sheets.Ref("b")} })
	app := holdfast.NewApp("sheets",
		mark.Handle(func(ctx *holdfast.UpdateContext[tallySheet], n int) (holdfast.Void, error) {
			ctx.State.mark(n)
			return holdfast.None, nil
		}),
		holdfast.On(sheets, marked, func(ctx *holdfast.EventContext[tallySheet], n int) error {
			ctx.State.mark(n)
			return nil
		}),
		show.Handle(func(ctx *holdfast.ReadContext[tallySheet], _ holdfast.Void) (string, error) {
			defer clear(ctx.State.Rows)
			return fmt.Sprint(ctx.State), nil
		}))
	holdfasttest.Run(t, app, func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			var want tallySheet
			for n := range 12 {
				var err error
				if n%3 == 2 {
					err = marked.Raise(c, n)
				} else {
					_, err = mark.Call(c, "a", n)
				}
				if err != nil {
					w.Fatalf("change %d: %v", n, err)
				}
				want.mark(n)
				for range 4 {
					if got, err := show.Call(c, "a", holdfast.None); err != nil || got != fmt.Sprint(want) {
						w.Fatalf("after change %d: got %s, %v, want %v", n, got, err, want)
					}
				}
			}
		})
	}, holdfasttest.AllFaults(), holdfasttest.Seeds(fulltest.Count(8, 200)))
}

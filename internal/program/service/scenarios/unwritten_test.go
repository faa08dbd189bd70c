//go:build integration

package scenarios

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
)

// Goal: a Migrate that has kept a field by leaving it out in release 0.4.0 loses nothing there.

func TestAFieldThatMigrateLeavesOutKeepsTheEntriesOfAnEarlierRelease(t *testing.T) {
	type counted struct {
		Items holdfast.Map[string, int]
		Count int
	}
	leavesOut := migrates(1, func(int, *inMaps, *inMaps) {})
	const kept, emptied = "warning=true Migrate leaves out field Items", "warning=true Migrate returns field Items empty"
	for _, c := range []struct {
		name        string
		app         *holdfast.App
		state, flaw string
	}{
		{"left out", shelfApp(leavesOut), `{"Items":{"a":5},"Paid":{}}`, kept},
		{"counted", shelfApp(migrates(1, func(_ int, old *inMap, s *counted) { s.Count = old.Items.Len() })), `{"Items":{"a":5},"Count":1}`, kept},
		{"beside a new entry", shelfApp(migrates(1, func(_ int, _, s *inMaps) { s.Paid.Put("p", 1) })), `{"Items":{"a":5},"Paid":{"p":1}}`, kept},
		{"moved", shelfApp(migrates(1, movesToPaid)), `{"Items":{},"Paid":{"a":5}}`, emptied},
		{"cleared", shelfApp(migrates(1, func(_ int, _, s *inMaps) { s.Items.Clear() })), `{"Items":{},"Paid":{}}`, emptied},
		{"removed", shelfApp(migrates(1, func(int, *inMap, *struct{ Count int }) {})), `{"Count":0}`, "warning=true the result of Migrate has no field Items"},
		{"dropped", shelfApp(migrates(1, func(int, *inMap, *struct{ Count int }) {}), holdfast.Drops("Items")), `{"Count":0}`, ""},
		{"copied", shelfApp(copies[inMap](1)), `{"Items":{"a":5}}`, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			stored := storedBefore(0, `{"Items":null}`, map[string]map[string]string{"Items": {"a": "5"}})
			flaws := flawsOf(t, c.app, stored)
			if len(flaws) != min(len(c.flaw), 1) || !strings.HasPrefix(strings.Join(flaws, ""), c.flaw) {
				t.Errorf("the check finds %q, want %q", flaws, c.flaw)
			}
			for _, handler := range []string{"show", "patch", "show"} {
				turn := turnOn("shelf", handler, ``, ``)
				turn.State = stored.snapshot()
				if handler == "patch" {
					turn.Message.Payload.Body = []byte(`{}`)
				}
				o := run(t, c.app, turn)
				if o.Err != nil || o.Fault != "" || handler == "show" && !sameJSON(string(o.Output.Body), c.state) {
					t.Fatalf("%s: got %s, error %v and fault %q, want %s", handler, o.Output.Body, o.Err, o.Fault, c.state)
				}
				stored.apply(o)
			}
		})
	}
}

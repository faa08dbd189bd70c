package engine

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestHeavyRunIsNamedWhileItsInputsAreOpen(t *testing.T) {
	r := newFlowRig(t, Limits{HeavyRunBytes: 10_000})
	fanOut := func(name string, parts int) []action {
		part := action{Do: "activity", Name: name, Start: true, Task: msg.Task{Input: body(strings.Repeat("x", 1000))}}
		return append(slices.Repeat([]action{part}, parts), action{Do: "gather"})
	}
	wantNamed := func(when string, inLog, inOverview []msg.HeavyRun) {
		t.Helper()
		var logged, shown []msg.HeavyRun
		for _, report := range r.reports {
			logged = append(logged, report.Findings.Heavy...)
		}
		r.reports = nil
		for n := range r.partitions {
			shown = append(shown, r.survey(msg.Survey{Subject: msg.SubjectOverview, Partition: msg.Partition(n)}).Findings.Heavy...)
		}
		if !slices.Equal(logged, inLog) || !slices.Equal(shown, inOverview) {
			t.Errorf("%s: got %v in the log and %v in the overview, want %v and %v", when, logged, shown, inLog, inOverview)
		}
	}
	wide := func(parts int) []msg.HeavyRun {
		return []msg.HeavyRun{{Ref: flowRef("wide"), Activities: parts, Bytes: parts * 1000}}
	}

	r.submitFlow("neighbour", fanOut("render", 10)...)
	r.submitFlow("wide", fanOut("pay", 12)...)
	wantNamed("at the start", wide(11), wide(12))
	r.restart(nil)
	r.reports = nil // Rows are loaded after the recovery, and warn again.
	r.setShort(true)
	r.setShort(true)
	wantNamed("in a shortage after a restart", wide(12), wide(12))
	r.performed("pay", msg.TaskOutcome{})
	r.performed("pay", msg.TaskOutcome{})
	wantNamed("at the limit", nil, nil)
}

func TestCheckAfterAStartSkipsAHeavyJournalAndLeavesItWhole(t *testing.T) {
	for name, stored := range map[string]bool{"in the store": true, "in memory": false} {
		t.Run(name, func(t *testing.T) {
			r, d := newRowsRig(t, Limits{HeavyRunBytes: 4000})
			var checked []string
			r.program[msg.HandlerCheck] = func(turn *msg.Turn) *msg.Outcome {
				checked = append(checked, turn.Message.Target.Key)
				return &msg.Outcome{}
			}
			for _, id := range []string{"a", "heavy", "z"} {
				r.submitFlow(id, action{Do: "await"}, action{Do: "await"})
			}
			text := strings.Repeat("x", 5000)
			want(t, r.signal("heavy", text), "")
			r.saveAll()
			r.restart(nil)
			if !stored {
				d.keep = math.MaxInt
				r.describe("heavy")
			}

			skipped := 0
			for !r.partitions[0].checks.done {
				if r.call(msg.Request{Operation: msg.OperationCheck}).Err != nil {
					skipped++
				}
			}
			if !slices.Equal(checked, []string{"a", "z"}) || skipped != 1 {
				t.Errorf("got the checks %q and %d skipped runs, want a, z and 1", checked, skipped)
			}
			want(t, r.signal("heavy", "end"), "")
			if got := string(r.describe("heavy").Output.Body); !strings.Contains(got, text) {
				t.Errorf("got a result of %d bytes, want one with the first signal", len(got))
			}
			r.sameAfterReplay()
		})
	}
}

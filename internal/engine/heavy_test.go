package engine

import (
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

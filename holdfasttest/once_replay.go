package holdfasttest

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
)

// This file replays the runs of Once. Its world has no crashes, so code that no restart survives would otherwise pass.

// replayAdvice replaces the advice to the operator of a parked run, which assumes a deployment although the code is the same here.
const replayAdvice = `The code has not changed, so the workflow depends on something that its journal lacks, such as the clock, the order of a map or a variable of the process.
The fault is real even if the test passes next time. Use ctx.Now, sort the keys, read the value in a Step, or name its field in Varies.
If the test changes a setting that an open run has read, restore it with t.Cleanup. See docs/guide/manual/testing.md.`

// replays replays each run of a test once.
type replays struct {
	t          testing.TB
	open       map[msg.Ref]*service.Program // the runs whose replay is still due, with their code
	difference string                       // the first one; further runs mostly repeat it
}

func newReplays(t testing.TB) *replays {
	return &replays{t: t, open: map[msg.Ref]*service.Program{}}
}

// afterTurn follows each turn of a workflow.
func (r *replays) afterTurn(p *service.Program, t *msg.Turn, o *msg.Outcome) {
	run := t.Message.Target
	switch {
	case !p.RunsOwnCode(run.Kind):
	case o.Passing: // the turn will be repeated
	case o.Fault != "": // the run is parked, which the test can see for itself
		delete(r.open, run)
	case o.Ended:
		// The turn has the run as it was at its last wait. A later replay would be too late: the test may
		// change a setting once it has the result, and the next pass of a loop drops this journal.
		delete(r.open, run)
		r.replay(p, run, t.Workflow, t.State.Fields)
	default:
		r.open[run] = p
	}
}

// replayOpen replays the runs that the test leaves open.
func (r *replays) replayOpen(s world.State) {
	byName := func(a, b msg.Ref) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Key, b.Key)) }
	for _, run := range slices.SortedFunc(maps.Keys(r.open), byName) {
		// A termination or an erasure ends a run without a turn.
		if w, journal := s.OpenRun(run); w != nil {
			r.replay(r.open[run], run, w, journal)
		}
	}
}

// replay notes the difference of a run, unless the test fails anyway.
func (r *replays) replay(p *service.Program, run msg.Ref, w *msg.Workflow, journal msg.Fields) {
	if journal == nil || journal.Len(msg.JournalField) == 0 || r.difference != "" || r.t.Failed() {
		return
	}

	// A passing fault is the outage of a codec, which shows nothing about the code.
	o := workflow.Replay(workflow.WithPromptUnwind(context.Background()), p, run, w, journal)
	if o.Fault != "" && !o.Passing {
		reason, _ := workflow.CutAdvice(o.Fault)
		r.difference = fmt.Sprintf("a restart of the server would park %v: %s", run, reason)
	}
}

// report fails the test if a replay has differed.
func (r *replays) report() {
	r.t.Helper()
	if r.difference != "" {
		r.t.Errorf("%s\n%s", r.difference, replayAdvice)
	}
}

package rewind

import (
	"fmt"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file keeps the repair of one step from repeating the successful activities that run at most once. Force is
// the operator's word about a step whose outcome is in doubt, and says nothing about these.

// Unrepeatable is such an activity.
type Unrepeatable struct {
	Step     msg.StepNumber
	Activity string
	Child    string // whose step it is; empty for the restarted run
}

// Unrepeatables returns the successful steps of the named activities that a restart from a step does not keep, and that no
// compensation has undone. Step 0 stands for the beginning. A sent activity counts, because no journal has its outcome.
func (l *Ledger) Unrepeatables(from msg.StepNumber, options msg.RestartOptions, atMostOnce map[string]bool) (list []Unrepeatable) {
	if len(atMostOnce) == 0 {
		return nil
	}

	functions := l.functions()
	closing := l.isClosing(from, options)
	for n := max(from, 1); int(n) <= len(l.steps); n++ {
		switch s := &l.steps[n-1]; {
		case s.kind != msg.StepActivity && s.kind != msg.StepSend, !atMostOnce[s.name]:
		case !s.hasSucceeded() && !s.succeededLate:
		case s.undo.From > 0 && (closing || !s.undo.Cleanup): // the new run skips it, or needs it only for new work
		case s.undo.Cleanup || l.coverOf(n, functions) != Compensated: // cleanups follow all compensations
			list = append(list, Unrepeatable{Step: n, Activity: s.name})
		}
	}
	return list
}

// CheckRepair returns the refusal of a restart from msg.FailedStep that has Unrepeatables, or nil.
func CheckRepair(restart *msg.Request, atMostOnce map[string]bool, w *msg.Workflow, stored [][]byte, waiting []msg.Delivery) *msg.Error {
	if len(atMostOnce) == 0 || !IsRepair(restart) {
		return nil
	}
	journal, err := Decode(stored)
	if err != nil {
		return err
	}
	l := Read(w, journal, waiting)
	l.startsAnew = false // as in Before
	from := l.FromFailed(restart.Restart)
	if from == 0 {
		return nil
	}
	return RefuseRepeats(l.Unrepeatables(from, restart.Restart, atMostOnce), from)
}

// IsRepair reports whether a restart is one from msg.FailedStep.
func IsRepair(restart *msg.Request) bool {
	return len(restart.Steps) > 0 && restart.Steps[0] == msg.FailedStep
}

// RefuseRepeats returns the refusal of a repair that would begin at a step, or nil if the list is empty.
func RefuseRepeats(list []Unrepeatable, from msg.StepNumber) *msg.Error {
	if len(list) == 0 {
		return nil
	}

	var names []string
	for _, u := range list {
		name := fmt.Sprintf("step %d (%s)", u.Step, u.Activity)
		if u.Child != "" {
			name += " of " + u.Child
		}
		names = append(names, name)
	}

	return msg.Errorf(msg.CodeConflict,
		"successful activities with AtMostOnce would run again: %s; do the missing work in a new run, or force a restart from step %d to repeat them",
		strings.Join(firstOf(names, namedMax), ", "), from)
}

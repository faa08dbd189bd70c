//go:build integration

package runs

import (
	"strconv"

	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// reaction is the effect of a start whose ID has a run.
type reaction int

const (
	conflicts reaction = iota
	attaches           // it joins the run if the inputs are equal, and conflicts otherwise
	joins
	begins
)

// reactions is the table of the guide, by policy and by the status of the run.
var reactions = map[string]map[string]reaction{
	"attach":             {"running": attaches, "completed": attaches, "cancelled": attaches, "terminated": attaches, "failed": attaches},
	"reject":             {"running": conflicts, "completed": conflicts, "cancelled": conflicts, "terminated": conflicts, "failed": conflicts},
	"renew":              {"running": joins, "completed": begins, "cancelled": begins, "terminated": begins, "failed": begins},
	script.RejectIfOpen:  {"running": conflicts, "completed": begins, "cancelled": begins, "terminated": begins, "failed": begins},
	script.RenewIfFailed: {"running": attaches, "completed": attaches, "cancelled": attaches, "terminated": attaches, "failed": begins},
}

type twinRun struct {
	line   int // of the start that has begun it
	input  int
	status string

	mayStand bool // it has failed with an unknown outcome, or its compensation has failed
	unwanted bool // it has failed after its cancellation
}

// outcome returns the outcome of a start with this run. Nil stands for a refused start.
func (r *twinRun) outcome() string {
	switch {
	case r == nil:
		return "conflict"
	case r.status == "completed":
		return runName(strconv.Itoa(r.line), r.input)
	case r.status == "failed":
		return "failed: " + runName(strconv.Itoa(r.line), r.input)
	case r.status == "running":
		return "accepted"
	}
	return "cancelled"
}

// bookingTwin predicts the runs of one ID.
type bookingTwin struct {
	present *twinRun         // nil before the first start
	runs    map[int]*twinRun // by the line of an accepted start
	left    map[int]bool     // the lines of the parents that were cancelled while they waited
}

// start applies a start, or its retry in a later line. It returns the start's run, or nil after a conflict.
func (b *bookingTwin) start(n *script.Node, line int) *twinRun {
	if known := b.runs[n.Line]; known != nil {
		return known
	}
	effect := begins
	if b.present != nil {
		effect = reactions[n.Word("policy")][b.present.status]
		if n.Word("policy") == script.RenewIfFailed && (b.present.mayStand || b.present.unwanted) {
			effect = attaches
		}
	}

	switch {
	case effect == conflicts, effect == attaches && b.present.input != n.Int("input"):
		return nil
	case effect == begins:
		b.present = &twinRun{line: line, input: n.Int("input"), status: "running"}
	}
	b.runs[n.Line] = b.present
	return b.present
}

// leave cancels a parent, and reports whether that was still waiting. Only its own child ends with it.
func (b *bookingTwin) leave(parent int) bool {
	run := b.runs[parent]
	if run == nil || run.status != "running" || b.left[parent] {
		return false
	}
	b.left[parent] = true
	if run.line == parent {
		run.status = "cancelled"
	}
	return true
}

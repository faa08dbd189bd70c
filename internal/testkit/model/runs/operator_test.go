//go:build integration

package runs

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

const (
	firstID     = "r"
	firstTenant = "acme"

	// patience bounds the wait for runs that begin no new work. Each of nine losers may take a minute.
	patience = 10 * time.Minute

	// glance is the shortest time between two looks at the runs. It exceeds each pause of an awaited activity.
	glance = 5 * time.Second
)

// The phases of a server, as the operator notes them.
const (
	serving  = "serving"
	draining = "drain"
	drained  = "drained"
)

// operator starts the first run of a case, and does the actions.
type operator struct {
	*site
	first workflow
	runs  sync.Map // the workflow of each ID that has begun
}

func operate(s *site) history {
	o := &operator{site: s, first: workflowOf(s.root)}
	if s.root.Has("nested") {
		o.first = parentFlow
	}
	o.runs.Store(firstID, o.first)
	o.start(o.app)
	defer o.crash()
	o.submit(firstTenant)
	if s.root.Op == script.Carriers {
		o.submit("a joiner")
	}
	for _, n := range s.root.Body {
		switch n.Op {
		case "crash", "stop":
			o.interrupt(n)
		case "drain":
			if !s.root.Has("calm") {
				o.interrupt(n)
			}
		case "repair":
			o.restart(n)
		}
	}
	status := o.settle()
	return history{records: o.partner.recorded(), status: status.Status, err: status.Error, endedAt: status.EndedAt}
}

func (o *operator) submit(tenant string) {
	c := o.client
	if o.root.Op == script.Carriers {
		c = o.server.Client().With(holdfast.WithHeader(c, "tenant", tenant))
	}
	o.must(errorOf(o.first.Submit(c, firstID, task{Line: 1, Path: firstID})))
}

func (o *operator) app(process context.Context) *holdfast.App {
	return (&program{site: o.site, process: process, runs: &o.runs}).app()
}

func (s *site) noteAction(text string) {
	s.partner.note(record{event: operated, request: request{Key: text}})
}

// interrupt ends the server during an attempt, or soon after it. If that is a step, the end falls inside a turn.
func (o *operator) interrupt(n *script.Node) {
	for range n.Int("n") {
		select {
		case <-o.partner.attempts:
		case <-time.After(glance):
		}
	}
	pass(n.Time("late"))
	o.noteAction(n.Op)
	switch n.Op {
	case "crash":
		o.crash()
	case "drain":
		o.must(o.server.Drain(o.client))
		o.noteAction(drained)
		pass(glance)
		o.shutDown()
		o.noteAction(serving)
	default:
		o.shutDown()
	}
	pass(n.Time("lasts"))
	o.start(o.app)
}

// restart restarts the first run if it fails.
func (o *operator) restart(n *script.Node) {
	if o.settle().Status != "failed" {
		return
	}
	if n.Has("mend") {
		o.partner.mended.Store(true)
	}
	o.restartRun(n, o.first, firstID)
}

// restartInner restarts the failed orders inside of one, the innermost first.
func (o *operator) restartInner(action, order *script.Node, path string) {
	for _, n := range order.Body {
		id := fmt.Sprintf("%s.%d", path, n.Line)
		if _, begun := o.runs.Load(id); begun && o.status(workflowOf(n), id).Status == "failed" {
			o.restartInner(action, n, id)
			o.restartRun(action, workflowOf(n), id)
			o.settle()
		}
	}
}

// restartRun restarts one run. The operator tries without force first, and accepts a refusal.
func (o *operator) restartRun(n *script.Node, w workflow, id string) {
	pass(n.Time("pause"))
	options := holdfast.RestartOptions{From: uint64(n.Int("from")), RestartChildren: n.Has("children")}
	if n.Has("failed") || n.Op == "repair" {
		options.From = holdfast.FailedStep
	}
	if n.Has("answer") || n.Has("upwards") {
		options.CompletedChildren = o.answer()
	}
	err := w.RestartWith(o.client, id, options)
	if errors.Is(err, holdfast.ErrConflict) && forces(n, options, err) {
		o.partner.note(record{event: forced, request: request{Key: id}})
		options.Force = true
		err = w.RestartWith(o.client, id, options)
	}
	o.noteAction(fmt.Sprintf("%s of %s in line %d: error %v", n.Head(), id, n.Line, err))
	if !errors.Is(err, holdfast.ErrConflict) && !errors.Is(err, holdfast.ErrInvalidArgument) {
		o.must(err)
	}
	if n.Has("crashes") {
		o.crash()
		o.start(o.app)
	}
}

// forces reports whether the operator overrides a refusal. With the number of a step, force could also keep a payment
// that was refunded. The refusal then names a safe step, because it lists all its reasons.
func forces(n *script.Node, options holdfast.RestartOptions, refusal error) bool {
	keepsUndone := options.From != holdfast.FailedStep && strings.Contains(refusal.Error(), "restart from step")
	return (n.Has("force") || n.Has("upwards")) && !keepsUndone
}

// answer is true to the program: a failed order refunds each payment, and no prepayment.
func (o *operator) answer() holdfast.CompletedChildren {
	if o.root.Contains("prepay", "debit") {
		return holdfast.KeepCompleted
	}
	return holdfast.RepeatCompleted
}

// settle waits until nothing can happen any more, and returns the status of the first run.
func (o *operator) settle() holdfast.WorkflowStatus {
	for o.partner.sinceNews() < patience {
		seen := len(o.partner.recorded())
		pass(max(glance, o.partner.sinceNews()/2))
		if seen == len(o.partner.recorded()) && o.partner.busy.Load() == 0 && !o.hasLiveRuns() {
			break
		}
	}
	return o.status(o.first, firstID)
}

// hasLiveRuns reports whether a run is open, and none is parked.
func (o *operator) hasLiveRuns() (open bool) {
	for id, w := range o.runs.Range {
		status, err := w.(workflow).Status(o.client, id.(string))
		if errors.Is(err, holdfast.ErrNotFound) { // it has expired, or has begun in a turn that a crash has lost
			continue
		}
		o.must(err)
		if status.Parked != "" {
			o.noteAction("sees a parked run: " + status.Parked)
			return false
		}
		open = open || status.EndedAt.IsZero()
	}
	return open
}

func (o *operator) status(w workflow, id string) holdfast.WorkflowStatus {
	status, err := w.Status(o.client, id)
	o.must(err)
	return status
}

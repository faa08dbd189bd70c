//go:build integration

package world_test

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
)

// Vigils are workflows that receive signals, while clients pause, cancel, terminate and
// restart them.

var (
	vigils = holdfast.NewWorkflow[string, []string]("vigil")
	nudge  = holdfast.NewSignal[string](vigils, "nudge")
)

// lastNudge ends a vigil.
const lastNudge = "last"

// repeatPause is the time between two attempts of a client.
const repeatPause = 20 * time.Millisecond

func doVigil(ctx *holdfast.WorkflowContext, _ string) (heard []string, err error) {
	for {
		got, err := nudge.Receive(ctx).Await(ctx)
		if err != nil || got == lastNudge {
			return heard, err
		}
		heard = append(heard, got)
	}
}

// vigil is a vigil as its client knows it.
type vigil struct {
	world *world.World
	door  *holdfast.ClientContext
	id    string
	want  string   // its status
	sent  []string // all signals
	must  []string // signals that the last run has to receive
	gone  []string // signals that a restart has dropped
	runs  uint64   // at least
}

// passing lists the errors after which a client may repeat its request.
var passing = []error{holdfast.ErrUnavailable, holdfast.ErrCancelled, holdfast.ErrPanic, holdfast.ErrResourceExhausted}

// insist repeats a request until it succeeds. The client does not disconnect meanwhile:
// otherwise a lost request could arrive after the next one.
func insist(w *world.World, c *world.Client, what string, request func() error) {
	c.Stays = true
	defer func() { c.Stays = false }()
	for {
		err := request()
		if err == nil {
			return
		}
		if !slices.ContainsFunc(passing, func(known error) bool { return errors.Is(err, known) }) {
			w.Fail("%s: %v", what, err)
		}
		c.Sleep(repeatPause)
	}
}

func (v *vigil) insist(c *world.Client, what string, request func() error) {
	insist(v.world, c, fmt.Sprintf("%s of vigil %s, which is %s", what, v.id, v.want), request)
}

// vigil starts a vigil, does random operations on it, and ends it.
func (l *ledger) vigil(w *world.World, c *world.Client, door *holdfast.ClientContext) {
	l.tokens++
	v := &vigil{world: w, door: door, id: fmt.Sprint("v", l.tokens), want: "running", runs: 1}
	v.insist(c, "start", func() error { _, err := vigils.Submit(door, v.id, "x"); return err })
	for n := range c.Random.IntN(6) {
		v.act(c, n)
	}
	again := false
	last := func() error {
		err := nudge.Submit(door, v.id, lastNudge)
		if again && errors.Is(err, holdfast.ErrConflict) {
			return nil // an earlier attempt has arrived
		}
		again = true
		return err
	}
	if v.want == "running" {
		v.insist(c, "last signal", last)
	}
	v.end(c)
}

// act does one random operation on the vigil.
func (v *vigil) act(c *world.Client, n int) {
	switch kind := c.Random.IntN(10); {
	case v.want != "running" || kind == 0:
		options := holdfast.RestartOptions{Force: true, DropSignals: n%2 == 1, RestartChildren: n%3 == 1}
		if options.DropSignals {
			v.gone = append(v.gone, v.must...)
		}
		v.want, v.must = "running", nil
		v.runs++
		v.insist(c, "restart", func() error { return vigils.RestartWith(v.door.WithReason(v.id), v.id, options) })
		v.insist(c, "runs", v.checkRuns)
	case kind == 1:
		v.want = "cancelled"
		v.insist(c, "cancel", func() error { return vigils.Cancel(v.door, v.id) })
		v.insist(c, "result", func() error { return v.ended("cancelled") })
	case kind == 2:
		v.want = "terminated"
		v.insist(c, "terminate", func() error { return vigils.Terminate(v.door, v.id) })
	case kind < 5:
		v.insist(c, "pause", func() error { return vigils.Pause(v.door, v.id) })
		v.insist(c, "resume", func() error { return vigils.Resume(v.door, v.id) })
	default:
		name := fmt.Sprint("s", n)
		v.sent = append(v.sent, name)
		err := nudge.Submit(v.door, v.id, name)
		if expect(v.world, err); err == nil {
			v.must = append(v.must, name)
		}
	}
}

// checkRuns checks the list of runs after a restart. A repeated restart may have made more.
func (v *vigil) checkRuns() error {
	runs, err := vigils.Runs(v.door, v.id)
	if err != nil {
		return err
	}
	if last := runs[len(runs)-1]; last.Count < v.runs || last.RestartedBy.Reason != v.id {
		v.world.Fail("vigil %s has the runs %+v after %d restarts", v.id, runs, v.runs-1)
	}
	return nil
}

// ended waits for the end of the vigil and checks its status.
func (v *vigil) ended(want string) error {
	_, err := vigils.Result(v.door, v.id)
	if err != nil && errors.Is(err, holdfast.ErrUnavailable) {
		return err
	}
	s, err := vigils.Status(v.door, v.id)
	if err != nil {
		return err
	}
	if s.Status == "running" {
		return holdfast.ErrUnavailable // the client was disconnected
	}
	if s.Status != want {
		v.world.Fail("vigil %s is %s, want %s", v.id, s.Status, want)
	}
	return nil
}

// end checks the signals of the last run: those that were acknowledged, in order, and none
// twice. Others may arrive at any time.
func (v *vigil) end(c *world.Client) {
	if v.want != "running" {
		v.insist(c, "status", func() error { return v.ended(v.want) })
		return
	}
	var heard []string
	v.insist(c, "result", func() (err error) { heard, err = vigils.Result(v.door, v.id); return err })
	must, once := v.must, map[string]bool{}
	for _, name := range heard {
		if once[name] || slices.Contains(v.gone, name) || !slices.Contains(v.sent, name) {
			v.world.Fail("vigil %s received %v, but %v were sent and %v dropped", v.id, heard, v.sent, v.gone)
		}
		once[name] = true
		if len(must) > 0 && must[0] == name {
			must = must[1:]
		}
	}
	if len(must) > 0 {
		v.world.Fail("vigil %s received %v, but %v were acknowledged", v.id, heard, v.must)
	}
}

package workflow

import "github.com/holdfast-io/holdfast/internal/msg"

// This file continues the runs in a backup. The lost server may have taken them further, and with other work.
// See docs/design/ids.md#promises.

// restoring is the part of a run that concerns restores.
type restoring struct {
	tags       map[msg.StepNumber][]byte // of promises, which a restart opens again
	drawn      map[string]bool           // the beginnings of the ids that strands of Go have generated since the last restore
	fromBackup bool                      // it began before the last restore
	hasResult  bool                      // a step has returned a value since then
	warned     bool
}

// NoteRestore tells the runtime the time of the data's last restore, or 0. It must precede the first turn.
func (r *Runtime) NoteRestore(at msg.Time) { r.restored = at }

// noteRestored notes a delivery in restored data.
func (r *run) noteRestored(d *msg.Delivery) {
	since := r.now >= r.runtime.restored
	switch d.Kind {
	case msg.DeliveryStart:
		r.restore.fromBackup = !since
	case msg.DeliveryOutcome:
		f := r.work.open[d.Step]
		if since && len(d.Payload.Body) > 0 && f != nil && f.kind != msg.StepPromise {
			r.restore.hasResult = true
		}
	}
}

// noteID notes a generated id. All strands take their ids from one sequence, in the order in which their results arrive.
// So the lost server may have given this one to other work.
func (r *run) noteID(id string) {
	if r.runtime.restored == 0 || r.now < r.runtime.restored || r.strands.current.result == nil {
		return
	}
	if r.restore.drawn == nil {
		r.restore.drawn = map[string]bool{}
	}
	r.restore.drawn[id[:msg.NamingDigits]] = true
}

// IsDrawnByStrand reports whether a key contains an id that a strand of Go has generated since the last restore.
func (x *Context) IsDrawnByStrand(key string) bool {
	drawn := x.run.restore.drawn
	for n := 0; drawn != nil && n+msg.NamingDigits <= len(key); n++ {
		if drawn[key[n:n+msg.NamingDigits]] {
			return true
		}
	}
	return false
}

// warnOfRepeat warns if a new id does not depend on all that the run has received since the restore. Other work
// may then get the id of lost work, and nothing tells whether the work differs.
func (r *run) warnOfRepeat() {
	if r.cursor.Replaying() || r.restore.warned || !r.restore.hasResult {
		return
	}
	r.restore.warned = true
	r.logger().Warn("a run from the backup makes an id that lost work may have had: check its partner for a skipped request",
		"kind", r.target.Kind, "key", r.target.Key, "step", r.cursor.Steps()+1)
}

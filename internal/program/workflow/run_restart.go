package workflow

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file follows the instructions of a restart. See docs/design/restarts.md#cutting-the-journal.

// follow takes the instructions of a restart. They replace those of an earlier one.
func (r *run) follow(restart *msg.Restart) {
	if restart != nil {
		r.end.skipped = restart.Skipped
		r.inbox.planDrops(restart.Drops)
		r.inbox.dropSignals(r.cursor.Steps())
	}
}

// restart continues a run that has stopped at a cut. Open timers and promises have ended with the
// earlier run, and it gets the acknowledgements of sent messages.
func (r *run) restart() {
	for _, step := range sorted(r.work.open) {
		switch f := r.work.open[step]; f.kind {
		case msg.StepTimer:
			f.renewTimeout(r.now)
			r.writer.SetTimer(step, f.due)
		case msg.StepPromise:
			r.writer.OpenPromise(step, r.restore.tags[step])
		case msg.StepSend:
			r.completeStep(step, msg.Payload{}, nil)
		}
	}
	r.strands.wakeAll()
}

// isOldTimeout reports whether the first of some deliveries is a timeout that has passed in the run before a restart,
// after the kept steps.
func (r *run) isOldTimeout(rest []msg.Delivery) bool {
	return rest[0].Kind == msg.DeliveryOutcome && r.work.open[rest[0].Step].isTimeout() &&
		slices.ContainsFunc(rest, func(d msg.Delivery) bool { return d.Kind == msg.DeliveryRestart })
}

// renewTimeout begins a timeout anew that has passed before a restart. The restarted step would have no time otherwise.
func (f *Future) renewTimeout(now msg.Time) {
	if f.isTimeout() && f.due <= now {
		f.due = now.Add(f.scope.length)
	}
}

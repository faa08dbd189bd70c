package scan

import "github.com/holdfast-io/holdfast/internal/msg"

// This file selects the invocations that a schedule has started. Only their inputs tell that.

// The fields of the stored form of invoke.Input that name its handler and its sender.
const (
	inputService        = 2
	inputKey            = 3
	inputHandler        = 4
	inputIdempotencyKey = 6
	inputScope          = 1340
)

// selectsInvocation reports whether a run passes the filters Invoked and Schedule. The idempotency key of a scheduled
// invocation is the id that the run of a workflow would have.
func (s *Scan) selectsInvocation(i *Instance) bool {
	if s.Invoked.IsZero() {
		return true
	}

	s.work += textWork
	var to msg.Invoked
	var id string
	for d := msg.NewDecoder("Input", s.input(i).Body); d.Next(); {
		switch d.Field() {
		case inputService:
			to.Service = d.Text()
		case inputScope:
			to.Scope = d.Text()
		case inputHandler:
			to.Handler = d.Text()
		case inputKey:
			to.Key = d.Text()
		case inputIdempotencyKey:
			id = d.Text()
		}
	}

	if to.Key == id { // the workflow of a service gets the id as its key
		to.Key = ""
	}
	return to == s.Invoked && msg.ScheduleOfRun(id) == s.Schedule
}

package ingress

import (
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// Changes returns a function that reports whether a repeat of a request could change something
// twice. A repeated start finds the run by its id, unless it may refuse or replace the run.
func Changes(d program.Description) func(*msg.Request) bool {
	reads := readsOf(d)
	return func(r *msg.Request) bool {
		switch r.Operation {
		case msg.OperationSubmit:
			return r.Mode != msg.ModeWorkflow || r.OnConflict != msg.ConflictAttach
		case msg.OperationCall:
			return r.Mode != msg.ModeQuery && !reads[handlerName{r.Target.Kind, r.Handler}]
		}
		return r.Operation.NeedsIdentity()
	}
}

type handlerName struct{ kind, handler string }

// readsOf returns the handlers that change nothing.
func readsOf(d program.Description) map[handlerName]bool {
	reads := make(map[handlerName]bool)
	for i := range d.Kinds {
		for _, handler := range d.Kinds[i].Handlers {
			if handler.Mode != msg.ModeRead {
				continue
			}
			reads[handlerName{d.Kinds[i].Name, handler.Name}] = true
			for _, alias := range handler.Aliases {
				reads[handlerName{d.Kinds[i].Name, alias}] = true
			}
		}
	}
	return reads
}

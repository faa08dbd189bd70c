package ingress

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/byname"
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
			return r.Mode != msg.ModeQuery && !slices.Contains(reads.Get(r.Target.Kind), r.Handler)
		}
		return r.Operation.NeedsIdentity()
	}
}

// readsOf returns, for each kind, the names of the handlers that change nothing.
func readsOf(d program.Description) *byname.Table[[]string] {
	reads := new(byname.Table[[]string])
	for i := range d.Kinds {
		var names []string
		for _, handler := range d.Kinds[i].Handlers {
			if handler.Mode == msg.ModeRead {
				names = append(append(names, handler.Name), handler.Aliases...)
			}
		}
		reads.Set(d.Kinds[i].Name, names)
	}
	return reads
}

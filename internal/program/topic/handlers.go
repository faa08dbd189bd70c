package topic

import (
	"encoding/json"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// Handlers has the handlers of an application, to which events can go.
type Handlers struct {
	affinities map[string]string    // by kind
	inputs     map[[2]string]schema // by kind and handler
	services   invoke.Directory     // may be nil
}

// NewHandlers returns the handlers of kinds.
func NewHandlers(kinds []msg.Kind) Handlers {
	all := Handlers{affinities: map[string]string{}, inputs: map[[2]string]schema{}}
	for _, k := range kinds {
		if k.Remote != nil { // an event would use the application's login at another one
			continue
		}
		all.affinities[k.Name] = k.Affinity
		for _, h := range k.Handlers {
			var input schema
			_ = json.Unmarshal(h.Input, &input) // a handler may have none
			for _, name := range append([]string{h.Name}, h.Aliases...) {
				all.inputs[[2]string{k.Name, name}] = input
			}
		}
	}
	return all
}

// Message returns the message that gives the data of an event to a handler, and its attributes as headers.
func (all Handlers) Message(e *Event, to msg.Ref, handler string) msg.Outgoing {
	return msg.Outgoing{
		Target: to, Affinity: all.affinities[to.Kind], Handler: handler, Headers: e.Headers(), Traceparent: e.Trace,
		Payload: msg.Payload{ContentType: typeJSON, Body: e.input(all.inputs[[2]string{to.Kind, handler}])},
	}
}

// Has reports whether a kind has a handler with a name or an alias.
func (all Handlers) Has(kind, handler string) bool {
	_, ok := all.inputs[[2]string{kind, handler}]
	return ok
}

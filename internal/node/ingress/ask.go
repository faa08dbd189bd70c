package ingress

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// CheckAsk returns an error if a workflow has no request with a name, or the input does not fit it.
// It leaves an unknown workflow to the admission.
func CheckAsk(d program.Description, r *msg.Request) *msg.Error {
	at := slices.IndexFunc(d.Kinds, func(k msg.Kind) bool { return k.Name == r.Target.Kind })
	if at < 0 {
		return nil
	}
	isNamed := func(h msg.Handler) bool {
		return h.Replies && (h.Name == r.Handler || slices.Contains(h.Aliases, r.Handler))
	}
	if !slices.ContainsFunc(d.Kinds[at].Handlers, isNamed) {
		return unknownRequest(&d.Kinds[at], r.Handler).AsRefusal()
	}
	if d.Refuse == nil {
		return nil
	}
	return d.Refuse(r)
}

// unknownRequest returns an error with the names of a workflow's requests.
func unknownRequest(kind *msg.Kind, unknown string) *msg.Error {
	var names []string
	for n := range kind.Handlers {
		if h := &kind.Handlers[n]; h.Replies {
			names = append(names, h.Name)
		}
	}
	return msg.NotFound("workflow %s has no request %q; requests: %s%s", kind.Name, unknown, joinSorted(names), spelling.Suggest(unknown, names))
}

// confusedRequest returns the error for a request that was sent as a signal, or the other way round. The handler may be nil.
func confusedRequest(kind *msg.Kind, h *msg.Handler, r *msg.Request) *msg.Error {
	switch replies := h != nil && h.Replies; {
	case r.Operation == msg.OperationAsk && !replies:
		return unknownRequest(kind, r.Handler)
	case r.Operation != msg.OperationAsk && replies:
		return msg.NotFound("%s of workflow %s is a request: use POST …/requests/%[1]s, or holdfast workflow request", r.Handler, kind.Name)
	}
	return nil
}

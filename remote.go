package holdfast

import "github.com/holdfast-io/holdfast/internal/program/service"

// RemoteKind is an [Entity], a [Machine], a [Workflow] or a [Loop].
type RemoteKind interface{ remoteKind() *service.Kind }

func (e objects[K]) remoteKind() *service.Kind { return e.declaration }

func (w Workflow[In, Out]) remoteKind() *service.Kind { return w.runnable() }

// Remote declares that another application serves some kinds. The workflows and handlers of this app then use Call,
// Start and Send on their handles as if the kinds were its own.
//
// Each request is stored, and is retried until that application answers it: through outages, refused logins and the
// errors of proxies. It takes effect once. If that application may have had it, but cannot recognise it, as after its
// --retention, the request waits for an operator, who ends it with [ErrOutcomeUnknown].
// The requests of one sender to one key arrive in their order. Only the code of this app uses the client, so its own
// clients cannot reach those kinds.
//
// A request waits while that application lacks a field that its input has set. A result that this app cannot read parks its run.
//
// The name is stored with open requests, so it must stay. The address and the login of the client may change.
// The other application needs Holdfast 0.9.0 or later. docs/guide/how-to/remote.md lists the requests that cannot cross.
func Remote(name string, c *Client, kinds ...RemoteKind) Part {
	r := &service.Remote{Name: name, At: position(), Kinds: make([]*service.Kind, len(kinds))}
	if c != nil {
		r.Conn = c.conn
	}
	for n, k := range kinds {
		if k != nil { // Validate reports the others.
			r.Kinds[n] = k.remoteKind()
		}
	}
	return part{r}
}

package translate

import (
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/byname"
	"github.com/holdfast-io/holdfast/internal/program"
)

// This file copies the requests of callers in the process. The engine keeps keys and headers long after a call,
// while a server such as fasthttp overwrites the memory of a request's strings with the next request
// (docs/design/api.md#requests-are-copied-where-they-enter).

// detach replaces each string, slice and map of a request by one that shares no memory with the caller.
func (c *conn) detach(r *client.Request) {
	r.Kind = c.cloneName(r.Kind)
	r.Affinity = c.cloneName(r.Affinity)
	r.Handler = c.cloneName(r.Handler)
	r.Body = cloneBody(r.Body)

	for _, text := range [...]*string{
		(*string)(&r.Operation), &r.Namespace, &r.Key, &r.ContentType, &r.IdempotencyKey, &r.InvocationID, &r.After,
		&r.OnConflict, &r.Status, &r.ParentClose, &r.Promise, &r.Reason, &r.CompletedChildren,
	} {
		*text = strings.Clone(*text)
	}

	if header := r.Header; header != nil {
		r.Header = make(map[string]string, len(header))
		for name, value := range header {
			r.Header[strings.Clone(name)] = strings.Clone(value)
		}
	}

	if c := r.Crossing; c != nil {
		r.Crossing = new(*c)
		r.Crossing.Start = strings.Clone(c.Start)
		r.Crossing.Place = strings.Clone(c.Place)
	}

	r.Refs = slices.Clone(r.Refs)
	for i, ref := range r.Refs {
		r.Refs[i] = client.Ref{Kind: c.cloneName(ref.Kind), Key: strings.Clone(ref.Key)}
	}
}

// cloneName is strings.Clone without an allocation for a name that the program declares.
func (c *conn) cloneName(name string) string {
	if declared := c.names.Get(name); declared != "" {
		return declared
	}
	return strings.Clone(name)
}

// declaredNames maps the names of a program's kinds, affinities and handlers to themselves.
func declaredNames(d program.Description) (names byname.Table[string]) {
	for _, k := range d.Kinds {
		names.Set(k.Name, k.Name)
		names.Set(k.Affinity, k.Affinity)
		for _, h := range k.Handlers {
			names.Set(h.Name, h.Name)
		}
	}
	return names
}

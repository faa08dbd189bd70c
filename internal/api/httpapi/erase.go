package httpapi

import (
	"cmp"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
)

func eraseRoutes() []route {
	kind := described(pathParameter("kind", nameSchema), "A kind or a workflow")
	return []route{
		{row: operations.Erase, summary: "Erase an entity, or all runs of an id", label: RouteOperator,
			need: needOperate, takes: []object{kind, childrenParameter, onceHeader, reasonHeader, presentRunParameter},
			gives: returns("The erasure is durable", "Erasure"), serve: erase},
	}
}

func erase(c call) (any, *msg.Error) {
	p := c.request(client.Erase)
	children, err := c.erasesChildren()
	if err := cmp.Or(err, c.parse(&p), setPresentRun(&p, c.values)); err != nil {
		return nil, err
	}
	p.Children = children
	defer c.survey.NoteErasure()
	return translate.Erase(c.r.Context(), c.door, &p, c.now)
}

// erasesChildren parses ?children=. A child may have any workflow and id, so the caller must have no limits.
func (c *call) erasesChildren() (bool, *msg.Error) {
	children, err := boolean(c.values, "children")
	if caller := access.CallerFrom(c.r.Context()); children && caller != nil && (caller.Only != nil || caller.Prefix != "") {
		return false, access.Deny(c.r.Context(), "%s has limits: erasing children needs the role operate without limits", caller.Name)
	}
	return children, err
}

// setChildren adds ?children= to the request of a bulk action.
func (c *call) setChildren(shared *msg.Request) *msg.Error {
	children, err := c.erasesChildren()
	shared.Children = children
	return err
}

var childrenParameter = flagParameter("children", "Also erase the workflows that the runs have started")

package httpapi

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/survey"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// serveErase serves POST /v1/erase/{kind}/{key}[?children=true].
func (h *Handler) serveErase(w http.ResponseWriter, r *http.Request, path segments) int {
	if path.count != 2 {
		return writeError(w, unknownPath(r.URL.EscapedPath()))
	}
	if r.Method != http.MethodPost {
		return refuseMethod(w, r, http.MethodPost)
	}
	_, badName := parameters(r, "children")
	children, badValue := erasesChildren(r)
	p := translate.Parsed{Request: client.Request{Operation: client.Erase, Kind: path.text(0), Key: path.text(1), Children: children}}
	if err := cmp.Or(badName, badValue, h.parse(r, &p)); err != nil {
		return writeError(w, err)
	}
	result, err := translate.Erase(r.Context(), h.door, &p, h.now)
	h.survey.NoteErasure()
	return writeSurveyed(w, result, err)
}

// erasesChildren parses ?children=. A child may have any workflow and id, so the caller must have no limits.
func erasesChildren(r *http.Request) (bool, *msg.Error) {
	children, err := boolean(r.URL.Query(), "children")
	if caller := access.CallerFrom(r.Context()); children && caller != nil && (caller.Only != nil || caller.Prefix != "") {
		return false, msg.Errorf(msg.CodeDenied, "%s has limits: erasing children needs the role operate without limits", caller.Name)
	}
	return children, err
}

// setChildren adds ?children= to the request of a bulk action.
func setChildren(r *http.Request, shared *msg.Request) *msg.Error {
	children, err := erasesChildren(r)
	if children {
		shared.Headers = append(shared.Headers, msg.Header{Name: survey.HeaderChildren, Value: "true"})
		slices.SortFunc(shared.Headers, func(a, b msg.Header) int { return cmp.Compare(a.Name, b.Name) })
	}
	return err
}

var childrenParameter = described(queryParameter("children", object{"type": "boolean"}), "Also erase the workflows that the runs have started")

// addErasure adds the path that erases to the OpenAPI document.
func addErasure(paths object) {
	kind := object{"name": "kind", "in": "path", "required": true, "description": "A kind or a workflow", "schema": nameSchema}
	paths["/v1/erase/{kind}/{key}"] = object{"post": serverOperation("erase", "Erase an entity, or all runs of an id",
		object{"200": jsonResponse("The erasure is durable", reference("Erasure"))},
		kind, keyParameter, childrenParameter, parameterRef("IdempotencyKey"), reasonParameter)}
}

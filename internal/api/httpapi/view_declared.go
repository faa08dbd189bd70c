package httpapi

import (
	"cmp"
	"net/http"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg/view"
	"github.com/holdfast-io/holdfast/internal/program/declared"
)

// changeView serves /v1/views/{view}, except for GET. It is not among the rights of limited callers, since a rule
// may show any entity.
func (h *Handler) changeView(w http.ResponseWriter, r *http.Request, name string) int {
	if r.Method != http.MethodPut && r.Method != http.MethodDelete {
		return refuseMethod(w, r, http.MethodGet, http.MethodHead, http.MethodPut, http.MethodDelete)
	}
	var p translate.Parsed
	_, badParameter := parameters(r)
	ctx, cancel, badHeader := h.withRequestTimeout(r)
	defer cancel()
	if err := cmp.Or(badParameter, badHeader, h.parseWithBody(w, r, &p)); err != nil {
		return writeError(w, err)
	}
	if r.Method == http.MethodDelete {
		if err := h.views.Delete(ctx, name); err != nil {
			return writeError(w, err)
		}
		return writeAnswer(w, http.StatusNoContent, &translate.Result{})
	}
	rule, err := objectIn[declared.Rule](p.Body, `{"of":"kar-actor","group":"state.shop"}`)
	if err != nil {
		return writeError(w, err)
	}
	shown, err := h.views.Set(ctx, name, rule)
	return writeSurveyed(w, shown, err)
}

// withViewChanges adds the methods that change a view to its path.
func withViewChanges(path object) object {
	text := func(doc string) object { return described(object{"type": "string"}, doc) }
	name := pathParameter("view")
	set := serverOperation("setView", "Declare a view over JSON fields, or replace its rule", object{"200": jsonResponse("The view", reference("View"))}, name)
	set["requestBody"] = object{"required": true, "content": jsonContent(object{
		"type": "object", "required": []string{"of", "group"}, "additionalProperties": false, "properties": object{
			"of": object{"enum": []string{declared.OfActors, declared.OfValues}}, "app": text("Default: all"), "type": text("The type of actors, or a persistence id; default: all"),
			"group": text("A path: state.FIELD, id, type or app"), "order": text("A path; default: the keys order the rows"),
			"order_type": described(object{"enum": []view.OrderType{view.TypeNumber, view.TypeString, view.TypeTime, ""}}, "Default: number"),
			"values":     object{"type": "array", "items": text("PATH or NAME=PATH")},
			"unchecked":  described(object{"type": "boolean"}, "Accept paths that no message of the descriptors has"),
		}})}
	path["put"] = set
	path["delete"] = serverOperation("deleteView", "Delete a declared view with its rows", object{"204": emptyResponse("It is deleted")}, name)
	return path
}

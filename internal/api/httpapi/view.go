package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"strconv"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/api/views"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// The parameters of a search, and those that may be empty: so may a string in an order.
var (
	searchParameters = []string{"from", "before", "reverse", "limit", "after", "stale", "count", "sum"}
	searchTexts      = []string{"from", "before", "after"}
)

// serveView serves the paths under /v1/views/.
func (h *Handler) serveView(w http.ResponseWriter, r *http.Request, path segments) int {
	name, isRebuild := path.text(0), path.escaped[1] == "rebuild"
	switch {
	case path.count > 2:
		return writeError(w, msg.NotFound("nothing is served at %.200q: write a slash in a group as %%2F", r.URL.EscapedPath()))
	case path.count == 1 && !isGet(r):
		return h.changeView(w, r, name)
	case path.count == 1:
		return serveList(h, w, r, nil, func(ctx context.Context, _ msg.Survey) (*views.View, *msg.Error) { return h.views.Show(ctx, name) })
	case isGet(r):
		body, err := h.search(r, views.Search{View: name, Group: path.text(1)})
		if err != nil {
			return writeError(w, err)
		}
		return writeJSON(w, http.StatusOK, body)
	case !isRebuild:
		return refuseMethod(w, r, http.MethodGet, http.MethodHead)
	case r.Method != http.MethodPost:
		return refuseMethod(w, r, http.MethodGet, http.MethodHead, http.MethodPost)
	}
	if _, err := parameters(r); err != nil {
		return writeError(w, err)
	}
	shown, err := h.views.Rebuild(r.Context(), name)
	return writeSurveyed(w, shown, err)
}

func (h *Handler) listViews(ctx context.Context, _ msg.Survey) (*views.List, *msg.Error) {
	all, err := h.views.Describe(ctx)
	return &views.List{Views: all}, err
}

// search returns the answer to GET /v1/views/{view}/{group}.
func (h *Handler) search(r *http.Request, s views.Search) (json.RawMessage, *msg.Error) {
	values, err := parametersWithEmpty(r, searchTexts, searchParameters)
	if err != nil {
		return nil, err
	}
	if values.Has("from") {
		s.From = new(values.Get("from"))
	}
	if values.Has("before") {
		s.Before = new(values.Get("before"))
	}
	var page client.Request
	reverse, badReverse := boolean(values, "reverse")
	stale, badStale := boolean(values, "stale")
	count, badCount := boolean(values, "count")
	sum, badSum := boolean(values, "sum")
	if err := cmp.Or(setPage(&page, values), badReverse, badStale, badCount, badSum); err != nil {
		return nil, err
	}
	s.Reverse, s.Stale, s.Sum, s.After = reverse, stale, sum, page.After
	s.Limit, _ = strconv.Atoi(values.Get("limit")) // setPage has checked it, but has cut it to a page
	ctx, cancel, err := h.withRequestTimeout(r)
	if err != nil {
		return nil, err
	}
	defer cancel()
	return h.views.Answer(ctx, s, count || sum)
}

// withRequestTimeout returns the context of a request, which ends at the deadline in its header.
func (h *Handler) withRequestTimeout(r *http.Request) (context.Context, context.CancelFunc, *msg.Error) {
	var p translate.Parsed
	if err := h.parse(r, &p); err != nil || p.Deadline.IsZero() {
		return r.Context(), func() {}, err
	}
	ctx, cancel := context.WithDeadline(r.Context(), p.Deadline)
	return ctx, cancel, nil
}

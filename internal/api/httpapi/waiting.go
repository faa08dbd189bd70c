package httpapi

import (
	"context"
	"net/http"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

var waitingFilters = []string{"kind", "key", "for", "find", "since", "until"}

// listWaiting serves GET /v1/waiting. Unlike other lists, it begins with the oldest.
func (h *Handler) listWaiting(w http.ResponseWriter, r *http.Request) int {
	return serveList(h, w, r, slices.Concat(waitingFilters, pageFilters), func(ctx context.Context, q msg.Survey) (*answer.WaitingPage, *msg.Error) {
		q.Descending = r.URL.Query().Get("order") == "newest"
		return h.survey.Waiting(ctx, q)
	})
}

// endItem serves POST /v1/waiting/{kind}/{key}/{item}/end.
func (h *Handler) endItem(w http.ResponseWriter, r *http.Request, path segments) int {
	if path.count != 4 || path.escaped[3] != "end" {
		return writeError(w, unknownPath(r.URL.EscapedPath()))
	}
	if r.Method != http.MethodPost {
		return refuseMethod(w, r, http.MethodPost)
	}
	if _, err := parameters(r); err != nil {
		return writeError(w, err)
	}
	shared, _ := bulkRequest(r, msg.SubjectWaiting, msg.OperationEnd) // only parameters can be wrong
	if err := h.survey.EndItem(r.Context(), msg.Ref{Kind: path.text(0), Key: path.text(1)}, path.text(2), shared.Headers); err != nil {
		return writeError(w, err)
	}
	w.WriteHeader(http.StatusNoContent)
	return http.StatusNoContent
}

// obstacleWords returns the words of the parameter for, with their obstacles. A partition does not know which
// attempts wait for a worker.
func obstacleWords() map[string]uint32 {
	words := map[string]uint32{}
	for o := msg.ObstacleRuns; o <= msg.ObstacleStart; o++ {
		if o != msg.ObstacleWorker {
			words[o.String()] = 1 << o
		}
	}
	return words
}

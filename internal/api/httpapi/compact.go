package httpapi

import (
	"encoding/json"
	"net/http"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// serveCompact serves POST /v1/compact. It compacts one log group after the other.
func (h *Handler) serveCompact(w http.ResponseWriter, r *http.Request) int {
	if r.Method != http.MethodPost {
		return refuseMethod(w, r, http.MethodPost)
	}
	if _, err := parameters(r); err != nil {
		return writeError(w, err)
	}
	var total answer.Compaction
	for group := 0; group < h.groupCount(); group++ { // the count is known once the first request is served
		first := &msg.Survey{Partition: msg.Partition(group)}
		reply := h.door.Do(r.Context(), &msg.Request{Operation: msg.OperationCompact, Survey: first, Wait: true})
		if reply.Err != nil {
			return writeError(w, reply.Err)
		}
		var one answer.Compaction
		_ = json.Unmarshal(reply.Payload.Body, &one) // a node has encoded it
		total.BeforeBytes += one.BeforeBytes
		total.AfterBytes += one.AfterBytes
	}
	text, _ := answer.Encode(total) // numbers have a JSON form
	return writeJSON(w, http.StatusOK, text)
}

func (h *Handler) groupCount() int {
	if cluster, err := h.cluster(); err == nil {
		return len(cluster.Status().Groups)
	}
	return 1
}

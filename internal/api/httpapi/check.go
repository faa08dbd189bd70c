package httpapi

import (
	"cmp"
	"encoding/base64"
	"net/http"
	"strconv"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// serveInventory serves GET /v1/inventory, which the command "workflow check" reads.
func (h *Handler) serveInventory(w http.ResponseWriter, r *http.Request) int {
	if !isGet(r) {
		return refuseMethod(w, r, http.MethodGet, http.MethodHead)
	}
	query, failure := parameters(r, "partition", "after")
	if failure != nil {
		return writeError(w, failure)
	}
	partition, err := strconv.ParseUint(cmp.Or(query.Get("partition"), "0"), 10, 16)
	if err != nil {
		return writeError(w, msg.Invalid("?partition=%.100s: want the number of a partition, from 0", query.Get("partition")))
	}
	cursor, err := base64.RawURLEncoding.DecodeString(query.Get("after"))
	if err != nil {
		return writeError(w, msg.Invalid("?after=%.100s: want the cursor of the previous page", query.Get("after")))
	}
	reply := h.door.Do(r.Context(), &msg.Request{
		Operation: msg.OperationInventory, Survey: &msg.Survey{Partition: msg.Partition(partition)}, Payload: msg.Payload{Body: cursor},
	})
	if reply.Err != nil {
		return writeError(w, reply.Err)
	}
	text, _ := answer.Encode(object{"page": reply.Payload.Body}) // bytes have a JSON form
	return writeJSON(w, http.StatusOK, text)
}

var inventorySchema = object{"type": "object", "properties": object{"page": object{"type": "string", "contentEncoding": "base64"}}}

package httpapi

import (
	"context"
	"net/http"
	"strconv"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// Replicas are the replicas of a log, as operators use them.
type Replicas interface {
	Status(ctx context.Context) (answer.Replicas, *msg.Error)
	Add(ctx context.Context, id uint32, address string) *msg.Error
	Remove(ctx context.Context, id uint32) *msg.Error
}

// noReplicas is Config.Replicas of a server that is no replica.
func noReplicas() (Replicas, *msg.Error) {
	return nil, msg.NotFound("this server is not a replica: replicas are started with --replicas")
}

// serveReplicas serves GET /v1/replicas.
func (h *Handler) serveReplicas(w http.ResponseWriter, r *http.Request) int {
	if !isGet(r) {
		return refuseMethod(w, r, http.MethodGet, http.MethodHead)
	}
	var status answer.Replicas
	replicas, err := h.replicas()
	if err == nil {
		status, err = replicas.Status(r.Context())
	}
	if err != nil {
		return writeError(w, err)
	}
	text, _ := answer.Encode(status) // texts and numbers have a JSON form
	return writeJSON(w, http.StatusOK, text)
}

// changeReplicas serves POST /v1/replicas/{replica}/add and /v1/replicas/{replica}/remove.
func (h *Handler) changeReplicas(w http.ResponseWriter, r *http.Request, path segments) int {
	verb := path.escaped[1]
	if path.count != 2 || verb != "add" && verb != "remove" {
		return writeError(w, unknownPath(r.URL.EscapedPath()))
	}
	if r.Method != http.MethodPost {
		return refuseMethod(w, r, http.MethodPost)
	}
	if err := h.changeReplica(r, path.text(0), verb); err != nil {
		return writeError(w, err)
	}
	w.WriteHeader(http.StatusNoContent)
	return http.StatusNoContent
}

func (h *Handler) changeReplica(r *http.Request, name, verb string) *msg.Error {
	replicas, err := h.replicas()
	if err != nil {
		return err
	}
	id, invalid := strconv.ParseUint(name, 10, 32)
	if invalid != nil || id == 0 {
		return msg.Invalid("the replica is %q, want its number", name)
	}
	if verb == "remove" {
		return replicas.Remove(r.Context(), uint32(id))
	}
	values, err := parameters(r, "address")
	if err != nil {
		return err
	}
	return replicas.Add(r.Context(), uint32(id), values.Get("address"))
}

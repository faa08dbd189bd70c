package httpapi

import (
	"net/http"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// serveHealth serves /healthz.
func (h *Handler) serveHealth(w http.ResponseWriter, r *http.Request) int {
	if !isGet(r) {
		return refuseMethod(w, r, http.MethodGet, http.MethodHead)
	}
	return writeHealth(w, "ok")
}

// serveReady serves /readyz.
func (h *Handler) serveReady(w http.ResponseWriter, r *http.Request) int {
	if !isGet(r) {
		return refuseMethod(w, r, http.MethodGet, http.MethodHead)
	}
	if err := h.door.Ready(); err != nil {
		return writeError(w, msg.Errorf(msg.CodeUnavailable, "%v", err))
	}
	return writeHealth(w, "ready")
}

func writeHealth(w http.ResponseWriter, status string) int {
	text, _ := answer.Encode(answer.Health{Status: status}) // text has a JSON form
	return writeJSON(w, http.StatusOK, text)
}

func (h *Handler) serveMetrics(w http.ResponseWriter, r *http.Request) int {
	if !isGet(r) {
		return refuseMethod(w, r, http.MethodGet, http.MethodHead)
	}
	h.metrics.ServeHTTP(w, r)
	return http.StatusOK
}

func (h *Handler) serveOpenAPI(w http.ResponseWriter, r *http.Request) int {
	if !isGet(r) {
		return refuseMethod(w, r, http.MethodGet, http.MethodHead)
	}
	return writeJSON(w, http.StatusOK, OpenAPI(h.door.Describe(), h.version))
}

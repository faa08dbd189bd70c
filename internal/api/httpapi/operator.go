package httpapi

import (
	"net/http"
	"strconv"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// serveParked serves POST /v1/parked/{kind}/{key}/resume and …/skip.
func (h *Handler) serveParked(w http.ResponseWriter, r *http.Request, path segments) int {
	asked := client.Request{Kind: path.text(0), Key: path.text(1)}
	switch {
	case path.count == 3 && path.escaped[2] == "resume":
		asked.Operation = translate.ResumeParked
	case path.count == 3 && path.escaped[2] == "skip":
		asked.Operation = translate.SkipInput
	default:
		return writeError(w, unknownPath(r.URL.EscapedPath()))
	}
	if r.Method != http.MethodPost {
		return refuseMethod(w, r, http.MethodPost)
	}
	asked.Kind = h.survey.FilterKind(r.Context(), asked.Kind)
	return h.serveHeader(w, r, http.StatusNoContent, asked)
}

// serveDeadLetter serves POST /v1/dead-letters/{id}/redeliver and DELETE
// /v1/dead-letters/{id}.
func (h *Handler) serveDeadLetter(w http.ResponseWriter, r *http.Request, path segments) int {
	asked := client.Request{InvocationID: path.text(0)}
	method := http.MethodPost
	switch {
	case path.count == 1:
		asked.Operation, method = translate.Discard, http.MethodDelete
	case path.count == 2 && path.escaped[1] == "redeliver":
		asked.Operation = translate.Redeliver
	default:
		return writeError(w, unknownPath(r.URL.EscapedPath()))
	}
	if r.Method != method {
		return refuseMethod(w, r, method)
	}
	return h.serveHeader(w, r, http.StatusNoContent, asked)
}

// serveLock serves POST /v1/locks/{kind}/{key}/release[?workflow=&id=&run=].
func (h *Handler) serveLock(w http.ResponseWriter, r *http.Request, path segments) int {
	if path.count != 3 || path.escaped[2] != "release" {
		return writeError(w, unknownPath(r.URL.EscapedPath()))
	}
	if r.Method != http.MethodPost {
		return refuseMethod(w, r, http.MethodPost)
	}
	holder, err := lockHolder(r)
	if err != nil {
		return writeError(w, err)
	}
	asked := client.Request{Operation: translate.ReleaseLock, Kind: path.text(0), Key: path.text(1)}
	return h.serveParsed(w, r, http.StatusNoContent, &translate.Parsed{Request: asked, Holder: holder})
}

// lockHolder parses the parameters that name the holder of a lock. Without them, it
// returns the zero Holder, which stands for all holders.
func lockHolder(r *http.Request) (holder msg.Holder, err *msg.Error) {
	values, err := parameters(r, "workflow", "id", "run")
	if err != nil || len(values) == 0 {
		return holder, err
	}
	if len(values) != 3 {
		return holder, msg.Invalid("?workflow=, ?id= and ?run= name a holder together: set all or none")
	}
	run, parseErr := strconv.ParseUint(values.Get("run"), 10, 64)
	if parseErr != nil || run == 0 {
		return holder, queryError("run", values.Get("run"), "want a run from the list of locks")
	}
	return msg.Holder{Workflow: msg.Ref{Kind: values.Get("workflow"), Key: values.Get("id")}, Run: msg.Index(run)}, nil
}

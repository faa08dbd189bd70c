package httpapi

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/proxied"
	"github.com/holdfast-io/holdfast/internal/base/web"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
)

func unknownPath(path string) *msg.Error {
	switch resource, below := cutResource(path); {
	case resource == "namespaces" && below.count > 0:
		return msg.NotFound("namespaces are not supported: remove /namespaces/{namespace}")
	case resource == "views" && below.count > 2:
		return msg.NotFound("nothing is served at %.200q: write a slash in a group as %%2F", path)
	}
	return msg.NotFound("nothing is served at %.200q: /openapi.json lists the paths", path)
}

// Values of headers, allocated once: net/http does not modify them.
var (
	headerJSON       = []string{translate.ContentTypeJSON}
	headerRetryAfter = []string{"1"} // second; package client has its own back-off
)

// contentLengthBytes is the size of the smallest body for which this package sets
// Content-Length. For bodies that fit its buffer of 2,048 bytes, net/http sets it
// without an allocation.
const contentLengthBytes = 2000

// newline ends a JSON body, so that a shell's prompt begins on a new line.
var newline = []byte("\n")

// writeAnswer writes the answer to a request that has succeeded.
func writeAnswer(w http.ResponseWriter, status int, result *translate.Result) int {
	switch result.ContentType {
	case "":
		w.WriteHeader(status)
		return status
	case translate.ContentTypeJSON:
		return writeJSON(w, status, result.Body)
	}
	if proxied.IsHTML(result.ContentType) {
		w.Header().Set(proxied.HeaderAnswer, proxied.Output)
	}
	return writeBody(w, status, []string{result.ContentType}, result.Body, nil)
}

func writeJSON(w http.ResponseWriter, status int, body []byte) int {
	return writeBody(w, status, headerJSON, body, newline)
}

// writeBody writes a body and its end, which is empty or a newline.
func writeBody(w http.ResponseWriter, status int, contentType []string, body, end []byte) int {
	header := w.Header()
	header["Content-Type"] = contentType
	if length := len(body) + len(end); length >= contentLengthBytes {
		header["Content-Length"] = []string{strconv.Itoa(length)}
	}
	w.WriteHeader(status)
	if len(body) < contentLengthBytes {
		_, _ = w.Write(body) // fails if the client has disconnected
	} else {
		_ = web.Write(w, body)
	}
	if len(end) > 0 {
		_, _ = w.Write(end) // not appended to the body, which the engine may share
	}
	return status
}

func writeError(w http.ResponseWriter, e *msg.Error) int {
	e = access.Failure(w, e)
	return writeFailure(w, e, translate.Failure(e))
}

// writeFailure writes the answer with an error and its body.
func writeFailure(w http.ResponseWriter, e *msg.Error, body *answer.Failure) int {
	if e.Advice.Refusal {
		w.Header().Set(crossing.HeaderOutcome, crossing.Refusal.String())
	}

	status := e.HTTPStatus()
	switch {
	case e.Advice.Final:
	case e.Advice.PauseSeconds > 0:
		w.Header().Set("Retry-After", strconv.FormatUint(uint64(e.Advice.PauseSeconds), 10))
	case status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable:
		w.Header()["Retry-After"] = headerRetryAfter
	}
	text, _ := answer.Encode(body) // package translate checks the detail, so it has a JSON form
	return writeJSON(w, status, text)
}

// refuseMethod writes the answer to a method that the path does not support.
func refuseMethod(w http.ResponseWriter, r *http.Request, allowed ...string) int {
	list := strings.Join(allowed, ", ")
	w.Header().Set("Allow", list)
	return writeError(w, msg.Errorf(msg.CodeMethodNotAllowed,
		"%s does not support %s: use %s", r.URL.EscapedPath(), r.Method, list).AsRefusal())
}

// isGet reports whether the method is GET or HEAD. net/http omits the body of an
// answer to HEAD.
func isGet(r *http.Request) bool { return r.Method == http.MethodGet || r.Method == http.MethodHead }

// queryError returns the error for an invalid query parameter.
func queryError(name, value string, format string, args ...any) *msg.Error {
	return msg.Invalid("?%s=%.100s: %s", name, value, fmt.Sprintf(format, args...))
}

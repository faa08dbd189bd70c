package translate

import (
	"bytes"
	"encoding/json"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/ingress"
)

// This file parses the parameters of requests for workflows.

// ConflictPolicy returns the policy with a name, which may be conditional. The default is attach.
func ConflictPolicy(name string) (msg.ConflictPolicy, *msg.Error) {
	if name == "" {
		return msg.ConflictAttach, nil
	}
	word := spelling.Fold(name)
	if policy, known := msg.ConflictPolicyNamed(word); known && word != "" {
		return policy, nil
	}
	return 0, msg.Invalid("unknown conflict policy %.100q, want one of %s", name, strings.Join(msg.ConflictPolicyNames(), ", "))
}

// Parked is the status that selects parked runs in a list. Running selects them, too.
const Parked = "parked"

// IsListStatus reports whether client.ListRuns takes a status.
func IsListStatus(status string) bool {
	_, err := WorkflowStatus(status)
	return err == nil || isParked(status)
}

func isParked(status string) bool { return spelling.Fold(status) == Parked }

// WorkflowStatus returns the status with a name. The default is all.
func WorkflowStatus(name string) (msg.WorkflowStatus, *msg.Error) {
	known := []string{Parked}
	for status := msg.WorkflowRunning; status <= msg.WorkflowScheduled; status++ {
		if _, err := spelling.Word(name, status.String()); err == nil {
			return status, nil
		}
		known = append(known, status.String())
	}
	if name == "" {
		return msg.WorkflowNone, nil
	}
	return 0, msg.Invalid("unknown status %.100q, want one of %s%s", name, strings.Join(known, ", "), spelling.Suggest(name, known))
}

// classes lists the names of the classes of errors.
var classes = [...]string{
	msg.ClassFailed:          "failed",
	msg.ClassInvalidArgument: "invalid_argument",
	msg.ClassNotFound:        "not_found",
	msg.ClassConflict:        "conflict",
	msg.ClassDenied:          "denied",
	msg.ClassExhausted:       "exhausted",
	msg.ClassUnavailable:     "unavailable",
}

// Rejection returns the error that rejects a promise. Its JSON is {"code","class",
// "message","detail","also"}, or "detail_base64" for a detail that is not JSON. The class is
// a name or a number. Each member is optional; the default code is failed.
func Rejection(p msg.Payload) (*msg.Error, *msg.Error) {
	var body struct {
		Code, Message string
		Class         json.RawMessage
		Detail        json.RawMessage
		DetailBase64  []byte `json:"detail_base64"`
		Also          []string
	}
	if !ingress.IsJSON(p.ContentType) {
		return nil, msg.Invalid("the content type of a rejection is %.100s, want application/json", p.ContentType)
	}
	if len(p.Body) > 0 {
		decoder := json.NewDecoder(bytes.NewReader(p.Body))
		decoder.DisallowUnknownFields() // otherwise a misspelt member would be ignored
		if err := decoder.Decode(&body); err != nil {
			return nil, msg.Invalid(`the body is not an error, {"code","class","message","detail"}: %v`, err)
		}
	}
	class, err := parseClass(body.Class)
	if err != nil {
		return nil, err
	}
	if len(body.Also) > msg.AlsoMax {
		return nil, msg.Invalid(`"also" has %d codes, want at most %d`, len(body.Also), msg.AlsoMax)
	}
	rejection := &msg.Error{Code: body.Code, Class: class, Message: body.Message, Detail: body.Detail}
	if rejection.Code == "" {
		rejection.Code = msg.CodeFailed
	}
	if body.DetailBase64 != nil {
		rejection.Detail = body.DetailBase64
	}
	return rejection.With(body.Also...), nil
}

func parseClass(text json.RawMessage) (msg.Class, *msg.Error) {
	var name string
	var number uint8
	switch {
	case len(text) == 0:
		return msg.ClassFailed, nil
	case json.Unmarshal(text, &number) == nil && int(number) < len(classes):
		return msg.Class(number), nil
	case json.Unmarshal(text, &name) == nil:
		for class, known := range classes {
			if name == known {
				return msg.Class(class), nil
			}
		}
	}
	return 0, msg.Invalid("unknown class %.100s, want one of %s, or its number from 0", text, strings.Join(classes[:], ", "))
}

// NeverBegun returns the error of a request for a workflow run that does not exist.
func NeverBegun(target msg.Ref) *msg.Error {
	return msg.NotFound("workflow %s does not exist: it has not begun, or its retention time has passed", target)
}

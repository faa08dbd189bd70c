package scan

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file lets filters find a request to another application by its target there, which lists show as KIND/KEY.
// Its stored key is a hash. Package courier defines the JSON of a request (docs/adr/0230).

// passesOn reports whether a kind has the name of one that Remote adds. The program may have lost its code.
func passesOn(kind string) bool { return strings.HasPrefix(kind, msg.RemotePrefix) }

// seeksTarget reports whether the key of the survey may be the target of a request, and so be at any instance of a kind.
func (s *Scan) seeksTarget(kind string) bool {
	return s.Subject == msg.SubjectWaiting && passesOn(kind) && strings.Contains(s.Key, "/")
}

// envelopeOf returns a request without its input and all that follows it, because an input may have megabytes.
// A quote inside a JSON string is escaped, so the first match is the name of a member.
func envelopeOf(request msg.Payload) msg.Payload {
	if head, _, found := bytes.Cut(request.Body, []byte(`,"input`)); found {
		return msg.Payload{Body: slices.Concat(head, []byte("}"))}
	}
	return request
}

// remoteTarget returns KIND/KEY if the input of an instance is a request to another application, and otherwise "".
func (s *Scan) remoteTarget(at msg.Ref, handler string, input msg.Payload) string {
	// The input of a child is the application's own value.
	if !passesOn(at.Kind) || handler == msg.HandlerRun {
		return ""
	}

	envelope := envelopeOf(input)
	s.work += textWork + len(envelope.Body)/bytesPerWork
	var r struct{ Sender, Kind, Key string }
	if json.Unmarshal(envelope.Body, &r) != nil || r.Sender == "" || r.Kind == "" {
		return ""
	}
	return r.Kind + "/" + r.Key
}

// selectsInput reports whether an input passes the filters of key and text, by its instance or by its remote target.
func (s *Scan) selectsInput(at msg.Ref, handler string, input msg.Payload, err *msg.Error) bool {
	if s.Key == "" && s.Find == "" {
		return s.matchesKey(at.Key)
	}

	target := s.remoteTarget(at, handler, input)
	if !s.matchesKey(at.Key) && (target == "" || !s.matchesKey(target)) {
		return false
	}
	return (target != "" && s.finds(target, msg.Payload{}, nil)) || s.finds(at.Key, input, err)
}

package scan

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file lets filters find a request to another application by its target there, which lists show as KIND/KEY.
// Its stored key is a hash. Package courier defines the JSON of a request (docs/design/calls-between-applications.md#the-calling-side).

// passesOn reports whether Remote has added a kind. The name decides only if the program lacks the kind.
func (s *Scan) passesOn(kind string) bool {
	return strings.HasPrefix(kind, msg.RemotePrefix) && (s.IsOwn == nil || !s.IsOwn(kind))
}

// SeeksTarget reports whether the key of the survey may be the target of a request, and so be at any instance of a kind.
func (s *Scan) SeeksTarget(kind string) bool {
	return s.Subject == msg.SubjectWaiting && s.passesOn(kind) && strings.Contains(s.Key, "/")
}

// envelopeMembers are the members with which a request begins. Each is a string.
var envelopeMembers = []json.Token{"sender", "operation", "kind", "key", "handler"}

// envelopeOf returns the envelopeMembers of a request. It reads no further, because an input may have megabytes.
func envelopeOf(request msg.Payload) msg.Payload {
	d := json.NewDecoder(bytes.NewReader(request.Body))
	if first, err := d.Token(); err != nil || first != json.Delim('{') {
		return request
	}

	for {
		end := d.InputOffset()
		if name, err := d.Token(); err != nil || !slices.Contains(envelopeMembers, name) {
			return msg.Payload{Body: slices.Concat(request.Body[:end], []byte("}"))}
		}
		if d.Decode(new(string)) != nil {
			return request
		}
	}
}

// remoteTarget returns KIND/KEY if the input of an instance is a request to another application, and otherwise "".
func (s *Scan) remoteTarget(at msg.Ref, handler string, input msg.Payload) string {
	// The input of a child is the application's own value.
	if !s.passesOn(at.Kind) || handler == msg.HandlerRun {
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

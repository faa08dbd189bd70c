package feed

import (
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// This file shows surveys the endpoints that do not deliver.

// rootType returns the content type of the root, which tells a survey about the endpoints that do not deliver, and
// the missed entries.
func (t *turn) rootType() string {
	var marks msg.EndpointMarks
	for _, e := range t.endpoints {
		marks.Missed += int(e.Missed - e.Acknowledged)
		switch e.state() {
		case answer.EndpointOff:
			marks.Off = true
		case answer.EndpointRestored:
			marks.Restored++
		case answer.EndpointFailing:
			marks.Failing++
		case answer.EndpointPaused:
			marks.Paused++
		}
	}
	return marks.ContentType()
}

func (e *endpoint) state() string {
	switch {
	case e.Halted != "":
		return e.Halted
	case e.Failures > 0:
		return answer.EndpointFailing
	}
	return answer.EndpointActive
}

// NoteRestore returns the request that makes a key store which of its endpoints a restore has halted. Until its
// next turn, only a read of the key shows them.
func NoteRestore(key msg.Ref) *msg.Request {
	return &msg.Request{Operation: msg.OperationCall, Hidden: true, Target: key, Handler: handlerTrim}
}

package publish

import (
	"encoding/json"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Handlers of a topic, with their input and output in JSON. The names are in the log.
const (
	HandlerErase   = "erase"   // Erasure: the number of erased events
	HandlerAge     = "age"     // the largest age of an event in nanoseconds, or 0
	HandlerExpire  = "expire"  // of the reminder with the same name
	HandlerKeyless = "keyless" // {"event":…}, which becomes a dead letter
)

// Erasure asks a topic to erase the events of a subject. Its JSON is stored.
type Erasure struct {
	Subject string `json:"subject"`

	// The progress, if the topic needs several turns.
	From   uint64 `json:"from,omitempty"`
	Before uint64 `json:"before,omitempty"`
	Erased int    `json:"erased,omitempty"`
}

// SubjectOf returns the subject of the event in a message to or from a topic, or "".
func SubjectOf(m *msg.Message, topic msg.Ref) string {
	switch {
	case m.Target == topic && m.Handler == HandlerKeyless:
		var letter struct{ Event struct{ Subject string } }
		_ = json.Unmarshal(m.Payload.Body, &letter) // the topic has written it
		return letter.Event.Subject
	case m.Target == topic, m.Sender == topic:
		return value(m.Headers, headerSubject)
	}
	return ""
}

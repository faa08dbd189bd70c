package sim

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/replica"
)

// EventKind is the kind of an Event.
type EventKind uint8

// The kinds of events.
const (
	Stepped EventKind = iota // the node has run Input
	Lost                     // Input has not reached the node; Text says where it was lost
	Crashed
	Noted // Text describes another event, such as a cut
)

// Event is an element of a trace.
type Event struct {
	Kind    EventKind
	At      time.Duration
	Node    replica.ID
	Input   replica.Input
	Sent    time.Duration    // when the message of Input has left its sender
	Effects *replica.Effects // of a step; valid until Config.Trace returns
	Text    string
}

// String returns the lines of an event.
func (e Event) String() string {
	text, prefix := e.Text, fmt.Sprintf("%9.3fms %v ", e.At.Seconds()*1000, e.Node)
	switch e.Kind {
	case Stepped:
		text = strings.Join(append([]string{e.Input.String()}, e.Effects.Lines()...), "\n"+prefix+"    ")
	case Lost:
		text = e.Input.String() + " LOST " + e.Text
	case Crashed:
		text = "CRASHES"
	}
	return prefix + text
}

// Print returns a function for Config.Trace that prints each event.
func Print(w io.Writer) func(Event) { return func(e Event) { fmt.Fprintln(w, e) } }

func (w *World[In, Out]) trace(e Event) {
	if w.config.Trace != nil {
		e.At = w.now
		w.config.Trace(e)
	}
}

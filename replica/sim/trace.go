package sim

import (
	"fmt"
	"io"
	"slices"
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

// Clone returns a copy that stays valid after Config.Trace returns.
func (e Event) Clone() Event {
	if e.Effects != nil {
		c := *e.Effects
		c.Choices, c.Writes, c.Sends = slices.Clone(c.Choices), slices.Clone(c.Writes), slices.Clone(c.Sends)
		c.Delivers, c.Alarms, e.Effects = slices.Clone(c.Delivers), slices.Clone(c.Alarms), &c
	}
	return e
}

// Lines returns the event without its time and node, and then its effects, indented.
func (e Event) Lines() []string {
	switch e.Kind {
	case Stepped:
		lines := []string{e.Input.String()}
		for _, line := range e.Effects.Lines() {
			lines = append(lines, "    "+line)
		}
		return lines
	case Lost:
		return []string{strings.TrimSpace(e.Input.String() + " LOST " + e.Text)}
	case Crashed:
		return []string{"CRASHES"}
	}
	return []string{e.Text}
}

// String returns the lines of an event, each with its time and node.
func (e Event) String() string {
	prefix := fmt.Sprintf("%9.3fms %v ", e.At.Seconds()*1000, e.Node)
	return prefix + strings.Join(e.Lines(), "\n"+prefix)
}

// Print returns a function for Config.Trace that prints each event.
func Print(w io.Writer) func(Event) { return func(e Event) { fmt.Fprintln(w, e) } }

func (w *World[In, Out]) trace(e Event) {
	if w.config.Trace != nil {
		e.At = w.now
		w.config.Trace(e)
	}
}

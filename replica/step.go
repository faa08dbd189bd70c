package replica

import (
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/replica/codec"
)

// Kind is the kind of an input.
type Kind uint8

// The kinds of inputs. Recordings contain their numbers.
const (
	Start   Kind = iota // runs the constructor
	Request             // passes a value to the system's method
	Receive             // passes a message to a link
	Fire                // fires a timer
	Synced              // reports that all writes so far are durable
)

func (k Kind) String() string {
	if k > Synced {
		return fmt.Sprintf("kind %d", uint8(k))
	}
	return [...]string{"start", "request", "receive", "fire", "synced"}[k]
}

// Input is the cause of a step.
type Input struct {
	Kind  Kind
	At    time.Duration // since the start, by the node's clock
	Path  string        // of the link or timer
	From  ID            // sender of the message
	Cause uint64        // the sender's step
	Value any           // request or message
	Body  []byte        // its encoding, if Value is nil; the node keeps it
}

// String returns the input as a trace has it after the ID of the node.
func (in Input) String() string {
	switch in.Kind {
	case Start:
		return "starts"
	case Request:
		return strings.TrimSpace("is asked " + codec.Text(in.Value))
	case Receive:
		return inPath(in.Path, fmt.Sprintf("← %v %s", in.From, codec.Text(in.Value)))
	case Fire:
		return inPath(in.Path, "timer fires")
	}
	return "has synced"
}

func inPath(path, text string) string { return strings.TrimPrefix(path+" "+text, " ") }

// valueOf returns the value of an input. A value of another type, as another version of a
// component sends it, is converted as on the wire.
func valueOf[T any](in *Input) (T, error) {
	if value, ok := in.Value.(T); ok || in.Value == nil && in.Body == nil {
		return value, nil
	}
	var value T
	var err error
	if in.Value != nil {
		in.Body, err = codec.Encode(in.Value)
	}
	if err == nil {
		err = codec.Decode(in.Body, &value)
	}
	in.Value = value
	return value, err
}

// Effects is the result of a step. The runtime performs all of them at once: the node itself
// holds back the messages and deliveries that wait for the disk.
type Effects struct {
	Step    uint64 // number of the step; Start has 0
	Input   Input  // with its Value decoded
	Choices []int  // results of Choose
	Dropped error  // why no component has got the input

	// Writes must become durable in order, and together. While Node.Unsynced is true, the
	// runtime owes the node an input of the kind Synced.
	Writes      []Write
	Reaches     []Reach   // before Sends
	Sends       []Message // to other nodes
	Delivers    []any     // each is an Out
	Alarms      []Alarm   // in order
	Notes       []Note
	Accusations []Accusation
	Warnings    []Note
}

// Write appends a record to a store, or removes all its records.
type Write struct {
	Path  string
	Clear bool
	Value any    // for traces
	Body  []byte // the runtime may keep it
	// Parts has the bytes in place of Body, if Setup.Parts is set. They never change.
	Parts [][]byte
}

// Message is a message on a link.
type Message struct {
	To    ID
	Cause uint64 // the step that has sent it
	Path  string
	Value any
}

// Alarm sets or stops a timer. It replaces the earlier alarms of its path.
type Alarm struct {
	Path  string
	After time.Duration
	Stop  bool
}

// Note is a call of Context.Note or Context.Warn.
type Note struct{ Path, Text string }

// Reach is a call of Context.Reach.
type Reach struct {
	ID      ID
	Address string
}

// Accusation is a call of Context.Accuse.
type Accusation struct {
	By, Accused ID
	Path, Why   string
}

// Lines returns the effects as the lines of a trace.
func (e *Effects) Lines() (lines []string) {
	if e.Dropped != nil {
		lines = append(lines, "drops it: "+e.Dropped.Error())
	}
	for _, n := range e.Notes {
		lines = append(lines, inPath(n.Path, n.Text))
	}
	for _, w := range e.Warnings {
		lines = append(lines, inPath(w.Path, "warns: "+w.Text))
	}
	for _, a := range e.Accusations {
		lines = append(lines, inPath(a.Path, fmt.Sprintf("accuses %v: %s", a.Accused, a.Why)))
	}
	for _, w := range e.Writes {
		if w.Clear {
			lines = append(lines, inPath(w.Path, "clears its store"))
		} else {
			lines = append(lines, inPath(w.Path, "writes "+codec.Text(w.Value)))
		}
	}
	for _, m := range e.Sends {
		lines = append(lines, inPath(m.Path, fmt.Sprintf("→ %v %s", m.To, codec.Text(m.Value))))
	}
	for _, out := range e.Delivers {
		lines = append(lines, "delivers "+codec.Text(out))
	}
	return lines
}

// Bug is a failed check, an exceeded bound or a panic.
type Bug struct {
	Node  ID
	Path  string // of the component; for a panic, of the link or timer that was running
	Text  string
	Input Input
	Stack string // of a panic
}

func (b *Bug) Error() string {
	return fmt.Sprintf("%s: %s, in the step: %v", strings.TrimSpace(b.Node.String()+" "+b.Path), b.Text, b.Input)
}

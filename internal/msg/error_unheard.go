package msg

import (
	"strconv"
	"strings"
)

// This file defines the reports of errors that no caller learns, and their texts on the wire.

// UnheardKind is the sort of an Unheard.
type UnheardKind uint8

// The sorts, with the fields that they use.
const (
	UnheardFailure     UnheardKind = iota // Reason: an input, or a part of one, has failed, and its error has no receiver
	UnheardStopped                        // Reason: a run has stopped work without learning its result
	UnheardUnread                         // Count: an ended run has not received so many signals with the name Handler
	UnheardDoubtful                       // Count: a run was stopped, and its journal cannot tell whether it has received so many of those
	UnheardLateSuccess                    // Step: it has succeeded in another application, after its run had ended without success
	UnheardView                           // View, Reason: the index of a view has failed for Target, or differs from its rows
)

// Unheard tells operators of something that no caller learns.
type Unheard struct {
	Kind    UnheardKind
	Target  Ref
	Handler string

	Reason string
	Count  int
	Step   string // its name
	View   string
}

// Report adds a failure without a receiver to an outcome.
func (o *Outcome) Report(reason string) { o.Unheard = append(o.Unheard, Unheard{Reason: reason}) }

// unheardPrefixes begin the results of Text. They are on the wire.
var unheardPrefixes = [...]string{
	UnheardStopped:     "stopped work: ",
	UnheardUnread:      "unread signals: ",
	UnheardDoubtful:    "doubtful signals: ",
	UnheardLateSuccess: "late success: ",
	UnheardView:        "", // see viewPrefix
}

// viewPrefix begins the handler of an UnheardView on the wire.
const viewPrefix = "index of view "

// Texts returns the report without its target, as it travels between nodes.
func (u *Unheard) Texts() (handler, text string) {
	if u.Kind == UnheardView {
		return viewPrefix + u.View, u.Reason
	}
	return u.Handler, u.Text()
}

// Text returns the sort and its field as one text.
func (u *Unheard) Text() string {
	detail := u.Reason
	switch u.Kind {
	case UnheardUnread, UnheardDoubtful:
		detail = strconv.Itoa(u.Count)
	case UnheardLateSuccess:
		detail = u.Step
	}
	return unheardPrefixes[u.Kind] + detail
}

// SetTexts is the inverse of Texts. It keeps only Target.
func (u *Unheard) SetTexts(handler, text string) {
	if view, ok := strings.CutPrefix(handler, viewPrefix); ok {
		*u = Unheard{Kind: UnheardView, Target: u.Target, View: view, Reason: text}
		return
	}

	*u = Unheard{Target: u.Target, Handler: handler}
	for kind, prefix := range unheardPrefixes {
		if prefix != "" && strings.HasPrefix(text, prefix) {
			u.Kind = UnheardKind(kind)
		}
	}

	detail := text[len(unheardPrefixes[u.Kind]):]
	switch u.Kind {
	case UnheardUnread, UnheardDoubtful:
		u.Count = int(numberIn(detail))
	case UnheardLateSuccess:
		u.Step = detail
	default:
		u.Reason = detail
	}
}

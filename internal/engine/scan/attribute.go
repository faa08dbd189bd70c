package scan

import (
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// This file selects runs by an attribute, and notes those that it cannot judge
// (docs/design/encryption-and-erasure.md#selecting-runs-by-attribute).

// deriveWork is the work of deriving an attribute, which takes a goroutine and decodes an input.
const deriveWork = 16

// Code is what the program knows about attributes.
type Code struct {
	Kinds []msg.Kind
	Index view.Func // may be nil

	underived string // the last kind that does not derive the attribute of the survey
}

// attributes returns the attributes that the code declares for a workflow, and whether it has the workflow.
func (c *Code) attributes(kind string) (names []string, known bool) {
	n := slices.IndexFunc(c.Kinds, func(k msg.Kind) bool { return k.Name == kind })
	if n < 0 {
		return nil, false
	}
	return c.Kinds[n].Attributes, true
}

// Filter is a parsed Survey.Attribute.
type Filter struct {
	Name     string
	value    string
	hasValue bool
}

// ParseFilter parses a Survey.Attribute.
func ParseFilter(attribute string) Filter {
	name, value, hasValue := strings.Cut(attribute, "=")
	return Filter{name, value, hasValue}
}

// Matches reports whether the filter selects a value of its attribute, in JSON.
func (f Filter) Matches(value string) bool {
	if text, quoted := unquote(value); quoted && f.hasValue {
		return text == f.text()
	}
	return !f.hasValue || value == f.value
}

// MatchesDerived reports whether the filter selects a derived value. An empty one is none, so that an unset variable
// in a script selects nothing.
func (f Filter) MatchesDerived(r view.Result) bool {
	return r.Derived && r.Err == nil && r.Value != `""` && r.Value != "null" && f.Matches(r.Value)
}

func (f Filter) text() string {
	text, _ := unquote(f.value)
	return text
}

// hasAttribute reports whether a run has the attribute that the survey searches, and notes a doubt.
func (s *Scan) hasAttribute(i *Instance) bool {
	has, d := s.judge(i)
	if d != nil {
		if d.HasValue || !d.Ended || d.Underived {
			s.Waiting++
		}
		s.noteDoubt(*d)
	}
	return has
}

// hasEdition reports whether a run has the edition that the survey searches.
func (s *Scan) hasEdition(i *Instance) bool {
	return i.Workflow.Edition(i.Journal) == s.Edition
}

// doubtEarlierRuns notes an id whose present run is not selected, if an earlier one would be. It does not select the id,
// because the present run may be another customer's.
func (s *Scan) doubtEarlierRuns(i *Instance) {
	if !s.WithDoubts || i.Workflow.Lineage == nil {
		return
	}
	for w, journal := range i.Parts.Earlier {
		s.work += textWork
		if s.mayWant(&Instance{Ref: i.Ref, Workflow: w, Journal: journal}) {
			s.Waiting++
			s.noteDoubt(msg.Doubt{Ref: i.Ref, Earlier: true, Ended: true, HasValue: true})
			return
		}
	}
}

// doubtLaterRuns notes an id that is not selected, if a start or a starting signal waits there whose run may be.
// Such a run has no header yet.
func (s *Scan) doubtLaterRuns(i *Instance) {
	if !i.HasInbox || (s.Find == "" && s.Attribute == "") {
		return
	}

	found, hasValue := false, false
	for _, m := range i.Parts.Inbox {
		s.work++
		switch {
		case m.Handler == msg.HandlerRun && (m.Kind == msg.MessageCall || m.Kind == msg.MessageSend || m.Kind == msg.MessageTailCall):
			begin := []msg.Delivery{{Kind: msg.DeliveryStart, Payload: m.Payload}}
			has, d := s.judgeStart(&Instance{Ref: i.Ref, Workflow: &msg.Workflow{Status: msg.WorkflowRunning, Begin: begin}})
			found = found || has || d != nil
			hasValue = hasValue || has || (d != nil && d.HasValue)
		case s.mayStartRun(i, m):
			inDoubt, has := s.judgeSignal(i.Ref, m.Payload)
			found = found || inDoubt
			hasValue = hasValue || has
		}
	}

	if found {
		s.Waiting++
		s.noteDoubt(msg.LaterDoubt(i.Ref, hasValue))
	}
}

// mayStartRun reports whether a waiting message is a starting signal that the present run may not get.
func (s *Scan) mayStartRun(i *Instance, m *msg.Message) bool {
	w := i.Workflow
	takesSignals := w != nil && !w.Status.Ended() && !w.Scheduled() && !w.Paused && i.Parked == nil
	if takesSignals && m.NotBefore <= s.now {
		return false
	}

	isStarting := func(h msg.Handler) bool {
		return h.StartsRun && (h.Name == m.Handler || slices.Contains(h.Aliases, m.Handler))
	}
	return slices.ContainsFunc(s.Code.Kinds, func(k msg.Kind) bool { return k.Name == i.Ref.Kind && slices.ContainsFunc(k.Handlers, isStarting) })
}

// judgeSignal reports whether the run of a starting signal may pass the filters, and whether the id or the signal has
// their value. The run has no input from which to derive an attribute, and may set any that its workflow declares.
func (s *Scan) judgeSignal(id msg.Ref, value msg.Payload) (inDoubt, hasValue bool) {
	switch {
	case !s.finds(id.Key, value, nil):
		return false, false
	case s.Attribute == "":
		return true, true
	}

	f := ParseFilter(s.Attribute)
	if declared, _ := s.Code.attributes(id.Kind); !slices.Contains(declared, f.Name) {
		return false, false
	}
	s.work += textWork + len(value.Body)/64
	return true, f.IsIn(id.Key) || f.IsIn(string(value.Body))
}

// judgeStart is judge with the filter of text, for a run that has only its input.
func (s *Scan) judgeStart(i *Instance) (has bool, _ *msg.Doubt) {
	switch {
	case s.Find != "" && !s.findsRun(i, nil):
		return false, nil
	case s.Attribute == "":
		return true, nil
	}
	return s.judge(i)
}

// mayWant reports whether a run passes the filters of text and attribute, or is in doubt and has the value.
func (s *Scan) mayWant(i *Instance) bool {
	if s.Find != "" && !s.findsRun(i, nil) {
		return false
	}
	if s.Attribute == "" {
		return true
	}
	has, d := s.judge(i)
	return has || (d != nil && d.HasValue)
}

// judge reports whether a whole run has the attribute, or else returns a doubt, or nil. A stored value comes before a derived one.
func (s *Scan) judge(i *Instance) (has bool, _ *msg.Doubt) {
	f, w := ParseFilter(s.Attribute), i.Workflow
	for _, a := range w.Attributes {
		if a.Name == f.Name {
			s.work += textWork
			return f.Matches(a.Value), nil
		}
	}

	declared, known := s.Code.attributes(i.Ref.Kind)
	if w.Tombstone || (known && !slices.Contains(declared, f.Name)) {
		return false, nil
	}

	derived := s.derive(i, f.Name)
	if f.MatchesDerived(derived) {
		return true, nil
	}
	if d, found := s.doubt(i, f, declared, derived); found {
		return false, new(d)
	}
	return false, nil
}

// IsIn reports whether a text, such as an input, has the value of the filter as a word.
func (f Filter) IsIn(text string) bool {
	return contains(text, strings.ToLower(f.text()), hasWord)
}

// InDoubt reports whether an input that a derived attribute does not select may still be one that the filter is
// meant for. HasValue is set if the input, or its id, has the value.
func InDoubt(derived view.Result, hasValue bool) bool {
	if derived.Err != nil && !derived.Derived { // the code has not answered, so nothing is known about the input
		return true
	}
	return hasValue && isBlank(derived)
}

// isBlank reports whether the code has found nothing in an input. One that lacks the field gives a zero value.
func isBlank(derived view.Result) bool {
	return derived.Err != nil || view.IsZero(derived.Value)
}

func (s *Scan) derive(i *Instance, attribute string) view.Result {
	if s.Code.underived == i.Ref.Kind {
		return view.Result{}
	}
	s.work += deriveWork
	r := view.Derive(s.Code.Index, i.Ref, attribute, s.input(i))
	if r.IsPlain() {
		s.Code.underived = i.Ref.Kind
	}
	return r
}

// doubt returns why a run without the attribute may be one that the filter is meant for.
func (s *Scan) doubt(i *Instance, f Filter, declared []string, derived view.Result) (d msg.Doubt, found bool) {
	w, wanted := i.Workflow, f.text()
	d = msg.Doubt{Ref: i.Ref, Ended: w.Status.Ended()}
	attributes := w.OwnAttributes()
	for _, a := range attributes {
		// The type may have changed with the name, as from 7 to "7".
		if text, _ := unquote(a.Value); f.hasValue && text == wanted && !slices.Contains(declared, a.Name) {
			d.Attribute, d.HasValue = a.Name, true
			return d, true
		}
	}

	begun := len(attributes) > 0 || (len(w.Begin) == 0 && len(i.Journal) > 0 && w.Due == 0 && !w.Queued)
	plain := derived.IsPlain()
	if (plain && begun) || (!plain && !isBlank(derived)) {
		return d, false
	}

	input := string(s.input(i).Body)
	s.work += textWork + len(input)/64
	d.HasValue = f.IsIn(i.Ref.Key) || f.IsIn(input)
	d.Underived = begun
	return d, plain || InDoubt(derived, d.HasValue)
}

func (s *Sum) noteDoubt(d msg.Doubt) {
	if !s.WithDoubts {
		return
	}
	s.Doubts = append(s.Doubts, d)
	if len(s.Doubts) == 2*msg.DoubtsMax {
		s.cutDoubts()
	}
}

// cutDoubts keeps the first doubts: those with the value, and then by their refs.
func (s *Sum) cutDoubts() {
	list := s.Doubts
	slices.SortFunc(list, func(a, b msg.Doubt) int {
		switch {
		case a.HasValue == b.HasValue:
			return a.Ref.Compare(b.Ref)
		case a.HasValue:
			return -1
		}
		return 1
	})
	s.Doubts = list[:min(len(list), msg.DoubtsMax)]
}

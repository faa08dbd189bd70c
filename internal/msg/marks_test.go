package msg

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/seedtest"
)

// Goal: marks have the bytes of release 0.9.0, which had a header for each. Method: a random message is built twice,
// once with marks, and once with the headers that this release has written for them.

// twins is a message in both forms.
type twins struct {
	t      *seedtest.T
	rare   RareMarks
	stored []Header
}

// has decides whether the message gets a mark, and if so adds its header.
func (w *twins) has(name, value string) bool {
	if !w.t.Bool() {
		return false
	}
	w.stored = append(w.stored, Header{name, value})
	return true
}

func (w *twins) flag(name string) bool { return w.has(name, "true") }

func (w *twins) text(name string) string {
	if text := "x" + w.t.Text(20); w.has(name, text) {
		return text
	}
	return ""
}

func (w *twins) number(name string) int64 {
	if n := seedtest.In[int64](w.t, 1, math.MaxInt64); w.has(name, fmt.Sprint(n)) {
		return n
	}
	return 0
}

func (w *twins) drawCall() {
	c := &w.rare.Call
	*c = CallMarks{Reason: w.text(":reason"), StillWaits: w.flag(":waits"), LacksKind: w.flag(":retired")}
	if w.has(":request", "01000000000000000000000000000aff") {
		c.Request = InvocationID{1, 14: 0x0a, 15: 0xff}
	}
	if parent := seedtest.Of(w.t, Ref{}, Ref{Kind: "order", Key: "a/b"}); w.has(":parent", parent.Kind+"/"+parent.Key) {
		c.Parent = parent
		c.HasParent = true
	}
}

func (w *twins) drawStart() {
	s := &w.rare.Start
	*s = StartMarks{OldAfter: Time(w.number(":renewed-at")), OwnRun: w.flag(":own-run"), NoWait: w.flag(":no-wait")}
	s.OldBefore = Time(w.number(":old-before"))
	if delay := seedtest.Of(w.t, 0, -5, seedtest.In[int64](w.t, 0, math.MaxInt64)); w.has(":delay", time.Duration(delay).String()) {
		s.Delay = time.Duration(delay)
		s.HasDelay = true
	}
}

func (w *twins) drawRestart() {
	r := &w.rare.Restart
	*r = RestartMarks{Renewal: w.text(":renewal"), Undone: Time(w.number(":undone")), Superseded: w.flag(":superseded"), Repeat: w.flag(":repeat")}
	if w.has(":replaced", "17 00ff20616263642f") {
		r.Replaced = UndoneChildren{Hashes: "\x00\xff abcd/", At: 17}
	}
}

// drawMessage returns a message with marks, and the same one as release 0.9.0 has had it.
func drawMessage(t *seedtest.T) (marked, old *Message) {
	w := &twins{t: t}
	marked = new(Message)
	for _, name := range []string{"1st", ":of-a-user", "tenant"} {
		if value := w.text(name); value != "" {
			marked.Headers = append(marked.Headers, Header{name, value})
		}
	}

	marked.OnConflict, _ = ConflictPolicyNamed(seedtest.Of(t, ConflictPolicyNames()...))
	old = &Message{OnConflict: marked.OnConflict}
	if name := marked.OnConflict.Name(); name == "reject_if_open" || name == "renew_if_failed" {
		old.OnConflict = ConflictReject
		w.stored = append(w.stored, Header{":on-conflict", name})
	}

	marked.Marks.SetCaller(w.text(":caller"))
	marked.Marks.SetRun(Index(w.number(":run")))
	isRare := t.Bool()
	if isRare {
		w.drawCall()
		w.drawStart()
		w.drawRestart()
		w.rare.Queue = QueueMarks{Place: w.text(":burst"), Permits: w.text(":permits")}
		w.rare.Remote = RemoteMarks{StartKey: w.text(":start"), Submitted: w.flag(":remote-message"), Restarted: w.flag(":restart"),
			Kept: w.flag(":kept"), Follows: w.flag(":follows")}
		w.rare.Letter = LetterMarks{Failure: w.text(":failure"), InputFields: w.text(":fields")}
	}
	slices.SortFunc(w.stored, func(a, b Header) int { return strings.Compare(a.Name, b.Name) })

	// The dead letter of an activity has these two in front.
	if isRare && t.Bool() {
		w.rare.Letter.AtMostOnce = true
		w.stored = slices.Insert(w.stored, 0, Header{":once", "true"})
	}
	if isRare && t.Bool() {
		w.rare.Letter.Claim = Claim{Queue: "mail", Key: "a/b", Priority: -3}
		w.stored = slices.Insert(w.stored, 0, Header{":claim", "mail/-3/a/b"})
	}

	marked.Marks.Update(func(rare *RareMarks) { *rare = w.rare })
	old.Headers = w.stored
	return marked, old
}

func TestMessageWithMarksHasTheBytesAndTheSizeOfTheLastRelease(t *testing.T) {
	seedtest.Check(t, func(t *seedtest.T) {
		marked, old := drawMessage(t)

		encoded := AppendMessage(nil, marked)
		decoded, err := decodeWith((*Decoder).Message)(encoded)

		if want := AppendMessage(nil, old); !bytes.Equal(encoded, want) {
			t.Fatalf("got the bytes %q, want %q", encoded, want)
		}
		if err != nil || !reflect.DeepEqual(decoded, marked) {
			t.Fatalf("got %+v with %+v and %v, want %+v with %+v", decoded, decoded.Marks.rare(), err, marked, marked.Marks.rare())
		}
		if marked.Size() != old.Size() {
			t.Fatalf("got the size %d, want %d", marked.Size(), old.Size())
		}
	})
}

func TestDeliveryWithMarksHasTheBytesAndTheSizeOfTheLastRelease(t *testing.T) {
	seedtest.Check(t, func(t *seedtest.T) {
		m, old := drawMessage(t)
		marked := Entry{Deliveries: []Delivery{{Kind: DeliveryStart, Headers: m.Headers, Marks: m.Marks}}}
		if m.OnConflict.IsConditional() {
			marked.Deliveries[0].OnConflict = m.OnConflict
		}
		stored := Entry{Deliveries: []Delivery{{Kind: DeliveryStart, Headers: old.Headers}}}

		encoded := AppendEntry(nil, &marked)
		decoded, err := DecodeEntry(encoded)

		if want := AppendEntry(nil, &stored); !bytes.Equal(encoded, want) {
			t.Fatalf("got the bytes %q, want %q", encoded, want)
		}
		if err != nil || !reflect.DeepEqual(decoded, marked) {
			t.Fatalf("got %+v and %v, want %+v", decoded, err, marked)
		}
		if got, want := SizeOf(marked.Deliveries), SizeOf(stored.Deliveries); got != want {
			t.Fatalf("got the size %d, want %d", got, want)
		}
	})
}

func TestTaskWithInputFieldsHasTheBytesAndTheSizeOfTheLastRelease(t *testing.T) {
	task := Task{InputFields: "abcd", Headers: []Header{{"tenant", "acme"}}}
	old := Task{Headers: []Header{{":fields", "abcd"}, {"tenant", "acme"}}}

	encoded := AppendTask(nil, &task)
	decoded, err := decodeWith((*Decoder).Task)(encoded)

	if want := AppendTask(nil, &old); !bytes.Equal(encoded, want) || task.size() != old.size() {
		t.Errorf("got %q of size %d, want %q of size %d", encoded, task.size(), want, old.size())
	}
	if err != nil || !reflect.DeepEqual(decoded, task) {
		t.Errorf("got %+v and %v, want %+v", decoded, err, task)
	}
}

// A field without a codec would get lost in a restart, or on its way to another node.
func TestEachRareMarkIsEncoded(t *testing.T) {
	var all RareMarks
	for n := range markCodecs {
		samples := map[string]string{":request": strings.Repeat("1", 32), ":parent": "a/b", ":delay": "1s", ":replaced": "1 ff", ":claim": "q/1/k"}
		markCodecs[n].decode(&all, cmp.Or(samples[markCodecs[n].name], "1"))
	}

	for group, marks := range reflect.ValueOf(all).Fields() {
		for field, value := range marks.Fields() {
			if value.IsZero() {
				t.Errorf("no header sets %s.%s", group.Name, field.Name)
			}
		}
	}
}

func TestChangeOfMarksDoesNotReachTheirCopies(t *testing.T) {
	original := MarksOf(RareMarks{Call: CallMarks{Reason: "why"}})
	original.SetCaller("ada")

	changed := original
	changed.SetCaller("")
	changed.Update(func(rare *RareMarks) { rare.Call.Reason = "" })

	if original.Caller() != "ada" || original.Call().Reason != "why" || !changed.IsZero() {
		t.Errorf("got %q and %q in the original, and a copy that is zero: %v", original.Caller(), original.Call().Reason, changed.IsZero())
	}
}

func TestHeadersOfAUserCannotBecomeMarks(t *testing.T) {
	seedtest.Check(t, func(t *seedtest.T) {
		marked, forged := drawMessage(t)
		given := slices.Clone(forged.Headers)

		got := WithoutForgedMarks(forged.Headers)

		if !slices.Equal(got, marked.Headers) || !slices.Equal(forged.Headers, given) {
			t.Fatalf("got %v and the input %v, want %v and %v", got, forged.Headers, marked.Headers, given)
		}
	})
}

func TestOnlyAConditionalPolicyIsReadFromItsHeader(t *testing.T) {
	for _, name := range []string{"replace", "renew", "attach", "of_a_later_release"} {
		if _, _, got := DecodeHeaders([]Header{{":on-conflict", name}}, ConflictReject); got != ConflictReject {
			t.Errorf("%s: got %s, want reject", name, got.Name())
		}
	}

	// Release 0.9.0 has left the header in messages that only pass a start on.
	if _, _, got := DecodeHeaders([]Header{{":on-conflict", "reject_if_open"}}, ConflictAttach); got != ConflictAttach {
		t.Errorf("got %s, want attach", got.Name())
	}
}

func TestCallerIsEncodedAndCountedWithoutAllocations(t *testing.T) {
	m := &Message{Headers: []Header{{"tenant", "acme"}}}
	m.Marks.SetCaller("ada")
	buffer := make([]byte, 0, 1<<10)

	if got := testing.AllocsPerRun(10, func() { AppendMessage(buffer, m); m.Size() }); got != 0 {
		t.Errorf("got %v allocations, want none", got)
	}
}

func TestBuriedSignalsHaveTheBytesAndTheSizeOfTheLastRelease(t *testing.T) {
	places := []SignalPlace{{InJournal: true}, {}, {Key: "ff01"}, {InJournal: true, Entry: 12, Number: 3}, {}}
	run := &Workflow{Attributes: []Header{{"1st", "1"}, {"tenant", "2"}}, Buried: &BuriedSignals{First: InvocationID{1, 15: 2}, Places: places}}
	old := &Workflow{Attributes: []Header{{"1st", "1"}, {"@buried", `"01000000000000000000000000000002,0.0,,ff01,12.3,"`}, {"tenant", "2"}}}

	encoded := AppendWorkflow(nil, run)
	decoded, err := decodeWith((*Decoder).Workflow)(encoded)

	if want := AppendWorkflow(nil, old); !bytes.Equal(encoded, want) || run.ProgressBytes() != old.ProgressBytes() {
		t.Errorf("got %q of size %d, want %q of size %d", encoded, run.ProgressBytes(), want, old.ProgressBytes())
	}
	if err != nil || !reflect.DeepEqual(decoded, run) || decoded.Buried.InJournal() != 2 {
		t.Errorf("got %+v and %v, want %+v with two signals in the journal", decoded, err, run)
	}
}

func TestUnappliedErrorHasTheBytesAndTheSizeOfTheLastRelease(t *testing.T) {
	m := &Message{Err: &Error{Code: "declined", Also: []string{"poor"}, Unapplied: true}}
	old := &Message{Err: &Error{Code: "declined", Also: []string{"poor", ":unapplied"}}}

	encoded := AppendMessage(nil, m)
	decoded, err := decodeWith((*Decoder).Message)(encoded)

	if want := AppendMessage(nil, old); !bytes.Equal(encoded, want) || m.Size() != old.Size() {
		t.Errorf("got %q of size %d, want %q of size %d", encoded, m.Size(), want, old.Size())
	}
	if err != nil || !reflect.DeepEqual(decoded, m) {
		t.Errorf("got %+v and %v, want %+v", decoded.Err, err, m.Err)
	}
}

// The sender would repeat the message under a new key, although it may have had its effect.
func TestCodeOfAUserCannotMakeAnErrorUnapplied(t *testing.T) {
	if got := Invalid("no").With(":unapplied").EncodedAlso(); len(got) > 0 {
		t.Errorf("got the further codes %q, want none", got)
	}
}

func TestIDOfARemoteStartHasTheBytesOfTheLastRelease(t *testing.T) {
	plain := InvocationID([]byte("PPabcdefLASTBYTE"))

	got := plain.AsRemoteStart()

	if string(got[:]) != "PP\xfestartLASTBYTE" || !got.IsRemoteStart() || plain.IsRemoteStart() {
		t.Errorf("got %q, remote: %v, and for the plain id: %v", got[:], got.IsRemoteStart(), plain.IsRemoteStart())
	}
}

package feed

import (
	"bytes"
	"cmp"
	"encoding/json"
	"reflect"
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/plain"
	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
)

// This file stores the writes to a stream, which is a feed whose entries are pieces of parts (docs/design/feeds.md#streams).

const fieldParts = "p" // part by name

// Bounds of the parts of a key.
const (
	partsMax     = 1000 // then the quarter with the oldest writes is forgotten
	replacedMax  = 8    // writers of one attempt; each crash adds one
	nameBytesMax = 64   // of a part and a writer; those of an activity have 32
)

// Write is the input of HandlerWrite. It becomes at most one entry, which for a beginning may come later. The first write of
// a writer begins the part, and each other one has either Values or End.
type Write struct {
	Part    string          `json:"part"`
	Writer  string          `json:"writer"`  // random, because an attempt can run again after a crash
	Attempt uint64          `json:"attempt"` // of the activity
	Number  uint64          `json:"number"`  // counts the writes of the writer, from 0
	Values  json.RawMessage `json:"values,omitempty"`
	End     bool            `json:"end,omitempty"`

	Activity string `json:"activity,omitempty"` // of write 0: see msg.TaskRun.Opening
}

var writePlan = plain.PlanOf(reflect.TypeFor[Write]())

func (w *Write) encode() ([]byte, error) {
	if body, ok := writePlan.Encode(w); ok {
		return body, nil
	}
	return json.Marshal(w)
}

// decode reads a write, and returns an error for one that no Writer makes.
func (w *Write) decode(body []byte) *msg.Error {
	if !writePlan.Decode(body, w) {
		if err := json.Unmarshal(body, w); err != nil {
			return msg.Invalid("malformed write: %v", err)
		}
	}

	for _, name := range []string{w.Part, w.Writer} {
		if len(name) > nameBytesMax || msg.ValidName(name) != nil {
			return msg.Invalid("invalid part or writer %.100q: want 1 to %d of the characters A-Z a-z 0-9 _ - .", name, nameBytesMax)
		}
	}

	hasValues := len(w.Values) > 0
	switch {
	case w.Number == 0 && (hasValues || w.End):
		return msg.Invalid("write 0 begins a part: send values and the end with later numbers")
	case w.Number > 0 && hasValues == w.End:
		return msg.Invalid("write %d needs either values or end", w.Number)
	case hasValues && !bytes.HasPrefix(w.Values, []byte("[")):
		return msg.Invalid("the values of write %d are no JSON array", w.Number)
	}
	return nil
}

// isEmpty reports whether the values of a decoded write are an empty array, which adds no entry.
func (w *Write) isEmpty() bool {
	return len(w.Values) > 0 && bytes.HasPrefix(bytes.TrimSpace(w.Values[1:]), []byte("]"))
}

// piece returns the value of the entry.
func (w *Write) piece() []byte {
	member := []byte(`"values":`)
	switch {
	case w.Number == 0:
		member = []byte(`"begin":true`)
	case w.End:
		member = []byte(`"end":true`)
	}
	return slices.Concat([]byte(`{"part":"`+w.Part+`",`), member, w.Values, []byte("}"))
}

// part is the row of a part, which describes its present writer.
type part struct {
	Writer   string
	Attempt  uint64
	Next     uint64 // the Write.Number that follows
	Entry    uint64 // the number of the newest entry at its last write
	Ended    bool
	Replaced []string // the earlier writers of Attempt, oldest first
	Shown    string   // while a beginning is withheld: the writer whose values readers have
	Settled  bool     // its activity has ended
}

// Fields implements codec.Noun.
func (p *part) Fields(v *codec.Visitor) {
	v.Text(1, &p.Writer)
	codec.Number(v, 2, 64, &p.Attempt)
	codec.Number(v, 3, 64, &p.Next)
	codec.Number(v, 4, 64, &p.Entry)
	v.Bool(5, &p.Ended)
	v.Texts(6, &p.Replaced)
	v.Text(1850, &p.Shown)
	v.Bool(1851, &p.Settled)
}

// withholdsBeginning reports whether readers still have the values of an earlier writer of the attempt. The earlier one
// may be the recorded execution, and the first write of the present writer a late request from before a crash. Only a
// second write shows that its execution is alive.
func (p *part) withholdsBeginning() bool { return p.Next == 1 && len(p.Replaced) > 0 }

// shown returns the writer whose values readers have.
func (p *part) shown() string {
	if p.withholdsBeginning() {
		return p.Shown
	}
	return p.Writer
}

// refuse returns the error of a write that is no repeat, or nil if it is the next one of the part.
func (p *part) refuse(w *Write) *msg.Error {
	replaced := w.Writer != p.Writer
	if w.Number == 0 {
		replaced = w.Attempt < p.Attempt || slices.Contains(p.Replaced, w.Writer)
	}

	switch {
	case w.Number > 0 && p.Writer == "":
		return msg.Errorf(msg.CodeSuperseded, "part %s is gone: its key was deleted, or has many newer parts", w.Part)
	case p.Settled:
		return msg.Errorf(msg.CodeSuperseded, "the activity of part %s has ended", w.Part)
	case replaced:
		return msg.Errorf(msg.CodeSuperseded, "part %s has a newer writer, of attempt %d", w.Part, p.Attempt)
	case w.Number > 0 && p.Ended:
		return msg.Invalid("part %s has ended: begin it again with another writer", w.Part)
	case w.Number > p.Next:
		return msg.Errorf(msg.CodeSuperseded, "part %s lacks write %d: the data was restored; begin the part again", w.Part, p.Next)
	}
	return nil
}

// begin gives the part to the writer of a first write.
func (p *part) begin(w *Write) {
	if p.Writer == "" || w.Attempt > p.Attempt {
		p.Replaced = nil
	} else {
		p.Shown = p.shown()
		p.Replaced = append(p.Replaced[max(len(p.Replaced)+1-replacedMax, 0):], p.Writer)
	}
	p.Writer = w.Writer
	p.Attempt = w.Attempt
}

func (t *turn) handleWrite() error {
	w := new(Write)
	t.outcome.Err = w.decode(t.Message.Payload.Body)
	if t.outcome.Err != nil {
		return nil //nolint:nilerr // the outcome has the refusal
	}
	if w.Activity != "" {
		t.outcome.Output.Body = []byte(w.Activity)
	}

	p, err := t.part(w.Part)
	if err != nil || (w.Writer == p.Writer && w.Number < p.Next) { // a repeat has no effect
		return err
	}
	t.outcome.Err = p.refuse(w)
	if t.outcome.Err != nil {
		return nil //nolint:nilerr // the outcome has the refusal
	}

	if p.Writer == "" {
		if err := t.makeRoomForPart(); err != nil {
			return err
		}
	}

	// Write 0 may be a late request of a dead writer, and its beginning would make readers discard good values. So a
	// writer that replaces another one shows its beginning only with its second write.
	if w.Number == 0 {
		p.begin(w)
	} else if p.withholdsBeginning() {
		t.add((&Write{Part: w.Part}).piece())
	}
	p.Next = w.Number + 1
	if !p.withholdsBeginning() && !w.isEmpty() {
		t.add(w.piece())
	}

	p.Entry = t.root.Last.Number
	p.Ended = w.End
	t.root.Quiet = 0
	t.change(msg.ChangePut, fieldParts, w.Part, codec.Append(nil, p))
	return t.finish()
}

// part returns the row of a part, which is zero if the part is unknown.
func (t *turn) part(name string) (*part, error) {
	p := new(part)
	if t.fields == nil {
		return p, nil
	}
	encoded, _ := t.fields.Entry(fieldParts, name)
	return p, codec.Decode("part", encoded, p)
}

type namedPart struct {
	name string
	part
}

// parts returns all rows of parts.
func (t *turn) parts() (all []namedPart, err error) {
	t.fields.Entries(fieldParts, func(name string, encoded []byte) bool {
		p := namedPart{name: name}
		err = codec.Decode("part", encoded, &p.part)
		all = append(all, p)
		return err == nil
	})
	return all, err
}

// makeRoomForPart counts a new part. At partsMax it first forgets many at once, so that few turns read all rows.
func (t *turn) makeRoomForPart() error {
	if t.root.Parts >= partsMax {
		all, err := t.parts()
		if err != nil {
			return err
		}
		sorting.Slice(all, func(a, b namedPart) int { return cmp.Compare(b.Entry, a.Entry) })
		kept := min(len(all), partsMax*3/4)
		for _, p := range all[kept:] {
			t.change(msg.ChangeRemove, fieldParts, p.name, nil)
		}
		t.root.Parts = uint64(kept)
	}
	t.root.Parts++
	return nil
}

// forgetEndedParts removes the ended parts that have no kept entry. An open part stays: its writer may only be quiet.
func (t *turn) forgetEndedParts() error {
	if t.root.Parts == 0 {
		return nil
	}
	all, err := t.parts()
	t.root.Parts = 0
	for _, p := range all {
		if (p.Ended || p.Settled) && p.Entry <= t.root.Trimmed.Number {
			t.change(msg.ChangeRemove, fieldParts, p.name, nil)
		} else {
			t.root.Parts++
		}
	}
	return err
}

package msg

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// This file has the stored forms of the edition of a run. The first edition has none. See docs/design/changing-workflows.md#editions.

// Edition numbers the functions of a workflow, from 1.
type Edition int

// The bounds of editions. The last one fits an int on each platform, and leaves room for dates.
const (
	FirstEdition Edition = 1
	LastEdition  Edition = 1<<31 - 1
)

// EditionHash is the hash of the StepPatch with which a journal of a later edition begins.
var EditionHash = FingerprintOf("edition")

const editionPrefix = "edition "

// String returns the name of the step that records the edition.
func (e Edition) String() string { return editionPrefix + strconv.Itoa(int(e)) }

// EditionOf returns the edition with which a journal begins. It returns 0 if the run is still to take one: the
// journal is nil or empty, or a restart has kept none of its steps.
func EditionOf(journal Fields) Edition {
	if journal == nil {
		return 0
	}
	var e Edition
	journal.Items(JournalField, func(_ int, entry []byte) bool {
		var hasStep bool
		e, hasStep = entryEdition(entry)
		return !hasStep
	})
	return e
}

// entryEdition is EditionOf for a journal with one entry. It reads no payload.
func entryEdition(entry []byte) (e Edition, hasStep bool) {
	const stepField, cutField = 3, 5
	for d := NewDecoder("Entry", entry); d.Next(); {
		switch d.Field() {
		case stepField:
			return stepEdition(d.View()), true
		case cutField: // steps come before it
			return 0, false
		}
	}
	return FirstEdition, false
}

func stepEdition(step []byte) Edition {
	const nameField, hashField = 2, 3
	var name []byte
	for d := NewDecoder("Step", step); d.Next(); {
		if d.Field() == nameField {
			name = d.View()
		} else if d.Field() == hashField && d.Fixed16() == EditionHash {
			return parseEdition(strings.TrimPrefix(string(name), editionPrefix))
		}
	}
	return FirstEdition
}

func parseEdition(text string) Edition {
	number, _ := strconv.Atoi(text) // the first edition has no text
	return max(Edition(number), FirstEdition)
}

// Assignment returns the delivery with which an operator gives a run the edition. It is no step, because the steps of
// the run must keep their numbers. It needs FormatRules.
func (e Edition) Assignment(by *Origin) Delivery {
	return Delivery{Kind: DeliveryAccept, Name: e.String(), Payload: Payload{Body: []byte(`["` + e.String() + `"]`)}, By: by}
}

// Assigns returns the edition of an Assignment, or 0 for any other delivery.
func (d *Delivery) Assigns() Edition {
	if d.Kind != DeliveryAccept || d.Name == "" {
		return 0
	}
	return parseEdition(strings.TrimPrefix(d.Name, editionPrefix))
}

// Edition returns the edition whose function executes a run's journal: the last assigned one, or else that of EditionOf.
func (w *Workflow) Edition(journal Fields) Edition {
	first := EditionOf(journal)
	if first == 0 {
		return 0
	}
	var assigned Edition
	journal.Items(JournalField, func(_ int, item []byte) bool {
		if assigned != 0 || bytes.Contains(item, []byte(`["`+editionPrefix)) { // the search is much faster than decoding
			var entry Entry
			_ = entry.DecodeShared(item) // the execution reports the error
			assigned = assigned.after(entry.Deliveries)
		}
		return true
	})
	return cmp.Or(assigned.after(w.Begin), first)
}

// after returns the assigned edition after some deliveries, or 0. A restart that keeps no step ends an assignment.
func (e Edition) after(deliveries []Delivery) Edition {
	for n := range deliveries {
		d := &deliveries[n]
		e = cmp.Or(d.Assigns(), e)
		if d.Kind == DeliveryRestart && d.Step == 1 {
			e = 0
		}
	}
	return e
}

// HasQueries reports whether the runs of a kind need their editions also after their end.
func (k *Kind) HasQueries() bool {
	return k.Edition != 0 && slices.ContainsFunc(k.Handlers, func(h Handler) bool { return h.Mode == ModeQuery })
}

// EditionAttribute is the attribute with a copy of the edition, for statuses and lists. It is no valid name, so no user has it.
const EditionAttribute = "@edition"

// Attribute returns the attribute of a run with the edition.
func (e Edition) Attribute() Header {
	return Header{Name: EditionAttribute, Value: strconv.Itoa(int(e))}
}

// ShownEdition returns the edition for answers. It is 0 before the first turn, also after a tail call, and if the id has
// never had another edition than the first.
func (w *Workflow) ShownEdition() int {
	text := HeaderOf(w.Attributes, EditionAttribute)
	if text == "" || (len(w.Begin) > 0 && w.Begin[0].Kind == DeliveryStart) {
		return 0
	}
	return int(parseEdition(text))
}

// OwnAttributes returns the attributes that the code of the run has set.
func (w *Workflow) OwnAttributes() []Header {
	isHidden := func(a Header) bool { return a.Name == EditionAttribute }
	if !slices.ContainsFunc(w.Attributes, isHidden) {
		return w.Attributes
	}
	return slices.DeleteFunc(slices.Clone(w.Attributes), isHidden)
}

package msg

import (
	"fmt"
	"strings"
)

// This file has code that only old data reaches. It defines and encodes the note of a run about the signals that it has left as dead
// letters (docs/design/starts-and-signals.md#signals-that-were-never-received). From RulesDefaults on, a run has RunSignals instead.

// BuriedSignals ties the dead letters of a run to the starting signals that the run still has.
type BuriedSignals struct {
	First  InvocationID  // of the first letter; it has the partition, so after a repartition it could not be computed again
	Places []SignalPlace // of the signal of each letter, by the letter's number; zero for a plain signal
}

// SignalPlace tells where a run has a signal: in its journal, or in CarriedField. The zero value means no place.
type SignalPlace struct {
	InJournal bool
	Entry     int    // of the journal, from 0; Workflow.Begin counts as the next one
	Number    int    // among the signals of that entry, from 0
	Key       string // in CarriedField
}

// InJournal counts the signals that are in the journal. The receiver may be nil.
func (b *BuriedSignals) InJournal() (count int) {
	if b == nil {
		return 0
	}
	for _, place := range b.Places {
		if place.InJournal {
			count++
		}
	}
	return count
}

// buriedAttribute stores Workflow.Buried. It is no valid name, so no user has it.
const buriedAttribute = "@buried"

// attribute returns the stored form: a string of JSON with the id and the places, separated by commas. A place in the
// journal has a dot, and a key has none.
func (b *BuriedSignals) attribute() Header {
	parts := []string{b.First.String()}
	for _, place := range b.Places {
		text := place.Key
		if place.InJournal {
			text = fmt.Sprint(place.Entry, ".", place.Number)
		}
		parts = append(parts, text)
	}
	return Header{Name: buriedAttribute, Value: `"` + strings.Join(parts, ",") + `"`}
}

// decodeBuried is the inverse of attribute.
func decodeBuried(value string) *BuriedSignals {
	parts := strings.Split(strings.Trim(value, `"`), ",")
	b := new(BuriedSignals)
	b.First, _ = ParseInvocationID(parts[0]) // the engine has written it

	for _, text := range parts[1:] {
		place := SignalPlace{Key: text}
		if entry, number, hasDot := strings.Cut(text, "."); hasDot {
			place = SignalPlace{InJournal: true, Entry: int(numberIn(entry)), Number: int(numberIn(number))}
		}
		b.Places = append(b.Places, place)
	}
	return b
}

// storedAttributes returns the attributes of a run with the one for Buried.
func (w *Workflow) storedAttributes() []Header {
	if w.Buried == nil {
		return w.Attributes
	}
	return w.attributesWithBuried()
}

func (w *Workflow) attributesWithBuried() []Header {
	return Inherit([]Header{w.Buried.attribute()}, w.Attributes)
}

// addStoredAttribute adds one of the results of storedAttributes to a run.
func (w *Workflow) addStoredAttribute(a Header) {
	if a.Name == buriedAttribute {
		w.Buried = decodeBuried(a.Value)
		return
	}
	w.Attributes = append(w.Attributes, a)
}

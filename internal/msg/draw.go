package msg

import (
	"encoding/binary"
	"encoding/hex"
)

// This file defines and encodes the record of a run's ids and random numbers. See docs/adr/0118.

// DrawKind is the type of the values of a draw. The numbers are stored.
type DrawKind uint8

// The draw kinds.
const (
	DrawID     DrawKind = iota // results of NewID
	DrawNumber                 // random numbers
	DrawKey                    // ids of children and invocations that the code has not named
)

// Draw is a series of values that the code of a run has taken between two steps. Each value follows from Seed and
// its number. A draw without a Seed only notes a Count: the values that changed code takes in earlier entries, which
// have none. With a Place, it notes instead that the step after Step follows the values of that place in their strand.
type Draw struct {
	Kind  DrawKind
	Step  StepNumber // the number of steps before it
	Seed  Fingerprint
	First uint64 // the number of its first value, among all values of the kind in the run
	Count uint64
	Names bool // the next step has one of the ids in its idempotency key, or in the id of its child

	// Of ids and numbers, for a restart.
	Place  uint64 // in the code of its strand; it does not depend on the progress of other strands
	Offset uint64 // the number of earlier values of the kind at that place
	Undos  uint32 // the number of compensations that were registered before it
}

// IsUse reports whether the draw only notes a step that follows the values of its place.
func (d *Draw) IsUse() bool { return d.Seed.IsZero() && d.Place != 0 }

// DrawnID returns the id with a number among the values of a seed. Journals depend on this function, so it must not change.
func DrawnID(seed Fingerprint, number uint64) string {
	id := FingerprintOf(binary.AppendUvarint(seed[:], number))
	return hex.EncodeToString(id[:])
}

// NamingDigits is the beginning of an id that a text must contain to name it. Code may shorten ids, but seldom further.
const NamingDigits = 8

// drawBytes is about the size of a draw in a record.
const drawBytes = 48

func appendDraws(b []byte, field FieldNumber, draws []Draw) []byte {
	for i := range draws {
		b = appendDrawElement(b, field, &draws[i])
	}
	return b
}

func appendDrawElement(b []byte, field FieldNumber, d *Draw) []byte {
	b, mark := OpenMessage(b, field, 0)
	b = AppendUvarintField(b, 1, uint64(d.Kind))
	b = AppendUvarintField(b, 2, uint64(d.Step))
	b = AppendFixed16Field(b, 3, d.Seed)
	b = AppendUvarintField(b, 4, d.First)
	b = AppendUvarintField(b, 5, d.Count)
	b = AppendBoolField(b, 6, d.Names)
	b = AppendUvarintField(b, 7, d.Place)
	b = AppendUvarintField(b, 8, d.Offset)
	b = AppendUvarintField(b, 9, uint64(d.Undos))
	return CloseMessage(b, mark)
}

func (d *Decoder) draw() (v Draw) {
	for s := range d.nested("Draw") {
		switch s.Field() {
		case 1:
			v.Kind = DrawKind(s.Enum(uint8(DrawKey)))
		case 2:
			v.Step = StepNumber(s.Uvarint())
		case 3:
			v.Seed = s.Fixed16()
		case 4:
			v.First = s.Uvarint()
		case 5:
			v.Count = s.Uvarint()
		case 6:
			v.Names = s.Bool()
		case 7:
			v.Place = s.Uvarint()
		case 8:
			v.Offset = s.Uvarint()
		case 9:
			v.Undos = s.Uint32()
		default:
			s.Unknown()
		}
	}
	return v
}

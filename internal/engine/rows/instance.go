package rows

import (
	"cmp"
	"errors"
	"fmt"
	"math"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/compressed"
)

// The row of an instance has the fields of a checkpoint's slice. The readers know these three. The values are stored.
const (
	FieldEntry  msg.FieldNumber = 10
	FieldItem   msg.FieldNumber = 11
	FieldHeader msg.FieldNumber = 16
)

// LargeField describes a field with rows in the row of its instance.
type LargeField struct {
	Name          string
	List, Whole   bool // Whole: it is loaded with the instance
	Length, Bytes int
}

// Append appends the description as a field of a Header.
func (f LargeField) Append(b []byte, number msg.FieldNumber) []byte {
	b, mark := msg.OpenMessage(b, number, 16+len(f.Name))
	b = msg.AppendStringField(b, 1, f.Name)
	b = msg.AppendBoolField(b, 2, f.List)
	b = msg.AppendBoolField(b, 3, f.Whole)
	b = msg.AppendUvarintField(b, 4, uint64(f.Length))
	b = msg.AppendUvarintField(b, 5, uint64(f.Bytes))
	return msg.CloseMessage(b, mark)
}

func decodeLargeField(outer *msg.Decoder) (f LargeField) {
	d := outer.Sub("field")
	for d.Next() {
		switch d.Field() {
		case 1:
			f.Name = d.Text()
		case 2:
			f.List = d.Bool()
		case 3:
			f.Whole = d.Bool()
		case 4:
			f.Length = int(d.Uvarint())
		case 5:
			f.Bytes = int(d.Uvarint())
		default:
			d.Unknown()
		}
	}
	outer.Fail(d.Err())
	return f
}

// Header is the first field of the row of an instance.
type Header struct {
	Due, Used msg.Time
	Split     bool
	Fields    []LargeField
	Class     uint8 // of its row in TableRun; 0: it has none
}

// FieldClass is the field of Header.Class. The value is stored.
const FieldClass msg.FieldNumber = 1200

// DecodeHeader reads the field FieldHeader.
func DecodeHeader(outer *msg.Decoder) (h Header) {
	d := outer.Sub("header")
	for d.Next() {
		switch d.Field() {
		case 1:
			h.Due = d.Time()
		case 2:
			h.Used = d.Time()
		case 3:
			h.Split = d.Bool()
		case 4:
			h.Fields = append(h.Fields, decodeLargeField(&d))
		case FieldClass:
			h.Class = uint8(d.Uvarint())
		default:
			d.Unknown()
		}
	}
	outer.Fail(d.Err())
	return h
}

// Read reads the rows that belong to a key. Any goroutine may call it.
type Read func(r Reader, key string) (value Value, found bool, err error)

// ReadRow reads one row.
func ReadRow(r Reader, key string) (Value, bool, error) {
	row, found, err := r.Get(key)
	return Value{Row: row}, found, err
}

// ReadInstance reads the row of an instance, followed by its other rows that belong into memory.
func ReadInstance(r Reader, key string) (encoded Value, found bool, err error) {
	if encoded, found, err = ReadRow(r, key); found && err == nil {
		encoded, err = withOtherRows(r, key, encoded.Row, extent{})
	}
	return encoded, found, err
}

var errTooLarge = errors.New("the instance is larger than its reader wants")

// extent limits what a read keeps of an instance. The zero value keeps all.
type extent struct {
	shorten      func(entry []byte) []byte // see Page.Shorten
	bytesMax     int
	skipsJournal bool // a large journal is not read, and gets empty entries
}

// withOtherRows expands the row of an instance, and appends its parts and whole fields. It checks nothing: if a batch changes
// the instance meanwhile, memory has it, and the result is not used. It returns errTooLarge
// as soon as it knows that the rows exceed extent.bytesMax.
func withOtherRows(r Reader, key string, b []byte, x extent) (v Value, err error) {
	if b, err = compressed.Expand(b); err != nil {
		return v, fmt.Errorf("%w: the row %q: %w", host.ErrCorrupt, key, err)
	}
	v.Row = b

	var h Header
	if d := msg.NewDecoder("row", b); d.Next() && d.Field() == FieldHeader {
		h = DecodeHeader(&d)
	}

	room := cmp.Or(x.bytesMax, math.MaxInt) - len(b)
	for _, f := range h.Fields {
		if f.Whole {
			room -= f.Bytes
		}
	}

	var kept tally
	in := func(table byte) []byte { return append(append([]byte(key[:TableBytes-1]), table), key[TableBytes:]...) }
	if h.Split && room >= 0 {
		prefix := string(in(TablePart))
		err = r.Scan(prefix, End(prefix), func(_, value []byte) bool {
			kept.add(r, len(value))
			v.addPart(value)
			room -= len(value)
			return room >= 0
		})
	}
	if room < 0 {
		return Value{}, errTooLarge
	}

	for _, f := range h.Fields {
		if !f.Whole || err != nil {
			continue
		}
		if x.skipsJournal && f.Name == msg.JournalField {
			v.addEmptyItems(f)
			continue
		}
		prefix := string(appendText(in(TableEntry), f.Name))
		err = r.Scan(prefix, End(prefix), func(key, value []byte) bool {
			if x.shorten != nil && f.Name == msg.JournalField {
				short := x.shorten(value)
				v.dropped += len(value) - len(short)
				value = short
			}
			kept.add(r, len(value))
			if f.List {
				v.addEntry(FieldItem, f.Name, "", value)
			} else {
				v.addEntry(FieldEntry, f.Name, string(key[len(prefix):]), value)
			}
			return true
		})
	}
	return v, err
}

// AppendEntry appends an entry of a map, or an item of a list.
func AppendEntry(b []byte, kind msg.FieldNumber, field, key string, value []byte) []byte {
	b, mark := msg.OpenMessage(b, kind, 16+len(field)+len(key)+len(value))
	b = msg.AppendStringField(b, 1, field)
	b = msg.AppendStringField(b, 2, key)
	b = msg.AppendBytesField(b, 3, value)
	return msg.CloseMessage(b, mark)
}

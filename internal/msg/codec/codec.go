// Package codec encodes structs whose fields are described once, for the encoder, the
// decoder and the schema.
//
// Invariants:
//
//  1. Decoding an encoded noun returns an equal noun. Nil and empty lists are equal.
//  2. The bytes are those of package msg: fields in the order of their numbers, without
//     zero values, and an error for an unknown field below msg.CriticalBelow.
package codec

import (
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Noun is a struct with an encoding.
type Noun interface {
	// Fields visits the fields in the order of their numbers.
	Fields(v *Visitor)
}

// Visitor visits the fields of a noun. It appends each field, or decodes the one field
// that its decoder is at, or lists the fields for the schema.
type Visitor struct {
	encoding bool
	b        []byte
	d        *msg.Decoder
	current  msg.FieldNumber // that d is at
	taken    bool
	lenient  bool // skips all unknown fields
	list     func(Field)
}

// Field describes a field for a schema.
type Field struct {
	Number   msg.FieldNumber
	Kind     string // type in the schema, unless the field is a noun
	Repeated bool
	Of       Noun // nil: the field is not a noun
}

// Fields lists the fields of a noun.
func Fields(n Noun) (list []Field) {
	n.Fields(&Visitor{list: func(f Field) { list = append(list, f) }})
	return list
}

// at reports whether the decoder is at a field.
func (v *Visitor) at(field msg.FieldNumber) bool {
	if v.current != field {
		return false
	}
	v.taken = true
	return true
}

func (v *Visitor) listed(field msg.FieldNumber, kind string, repeated bool, of Noun) {
	if v.list != nil {
		v.list(Field{field, kind, repeated, of})
	}
}

// Text visits a string.
func (v *Visitor) Text(field msg.FieldNumber, s *string) {
	switch {
	case v.encoding:
		v.b = msg.AppendStringField(v.b, field, *s)
	case v.at(field):
		*s = v.d.Text()
	default:
		v.listed(field, "string", false, nil)
	}
}

// Bytes visits a body.
func (v *Visitor) Bytes(field msg.FieldNumber, b *[]byte) {
	switch {
	case v.encoding:
		v.b = msg.AppendBytesField(v.b, field, *b)
	case v.at(field):
		*b = v.d.Bytes()
	default:
		v.listed(field, "bytes", false, nil)
	}
}

// Bool visits a bool.
func (v *Visitor) Bool(field msg.FieldNumber, t *bool) {
	switch {
	case v.encoding:
		v.b = msg.AppendBoolField(v.b, field, *t)
	case v.at(field):
		*t = v.d.Bool()
	default:
		v.listed(field, "bool", false, nil)
	}
}

// Fingerprint visits a fingerprint.
func (v *Visitor) Fingerprint(field msg.FieldNumber, f *msg.Fingerprint) {
	switch {
	case v.encoding:
		v.b = msg.AppendFixed16Field(v.b, field, *f)
	case v.at(field):
		*f = v.d.Fixed16()
	default:
		v.listed(field, "bytes", false, nil)
	}
}

// Time visits a time.
func (v *Visitor) Time(field msg.FieldNumber, t *msg.Time) {
	switch {
	case v.encoding:
		v.b = msg.AppendTimeField(v.b, field, *t)
	case v.at(field):
		*t = v.d.Time()
	default:
		v.listed(field, "sfixed64", false, nil)
	}
}

// Number visits an unsigned number that has a number of bits.
func Number[T ~uint8 | ~uint16 | ~uint32 | ~uint64 | ~int64 | ~int](v *Visitor, field msg.FieldNumber, bits int, n *T) {
	switch {
	case v.encoding:
		v.b = msg.AppendUvarintField(v.b, field, uint64(*n))
	case !v.at(field):
		if v.list != nil {
			v.listed(field, map[bool]string{true: "uint64", false: "uint32"}[bits > 32], false, nil)
		}
	case bits == 8:
		*n = T(v.d.Uint8())
	case bits == 16:
		*n = T(v.d.Uint16())
	case bits == 32:
		*n = T(v.d.Uint32())
	default:
		*n = T(v.d.Uvarint())
	}
}

// Enum visits an enumeration, with its name in the schema and its last member.
func Enum[T ~uint8](v *Visitor, field msg.FieldNumber, name string, last T, k *T) {
	switch {
	case v.encoding:
		v.b = msg.AppendUvarintField(v.b, field, uint64(*k))
	case v.at(field):
		*k = T(v.d.Enum(uint8(last)))
	default:
		v.listed(field, name, false, nil)
	}
}

// Duration visits a duration.
func (v *Visitor) Duration(field msg.FieldNumber, d *time.Duration) {
	Number(v, field, 64, d)
}

// Sub visits a noun. An empty one is not encoded.
func (v *Visitor) Sub(field msg.FieldNumber, n Noun) {
	switch {
	case v.encoding:
		b, mark := msg.OpenMessage(v.b, field, 0)
		v.b = b
		n.Fields(v)
		v.b = msg.CloseMessageField(v.b, mark)
	case v.at(field):
		v.decodeSub(n)
	default:
		v.listed(field, "", false, n)
	}
}

func (v *Visitor) decodeSub(n Noun) {
	sub := v.d.Sub("a field of it")
	decodeFields(&sub, n, v.lenient)
	v.d.Fail(sub.Err())
}

// Optional visits a noun that may be nil.
func Optional[T any, P interface {
	*T
	Noun
}](v *Visitor, field msg.FieldNumber, n **T) {
	OptionalAs(v, field, n, func(n *T) Noun { return P(n) })
}

// OptionalAs visits a struct that may be nil and becomes a noun by a conversion.
func OptionalAs[T any](v *Visitor, field msg.FieldNumber, n **T, as func(*T) Noun) {
	switch {
	case v.encoding:
		if *n != nil {
			element(v, field, as(*n))
		}
	case v.at(field):
		if *n == nil {
			*n = new(T)
		}
		v.decodeSub(as(*n))
	case v.list != nil:
		v.listed(field, "", false, as(new(T)))
	}
}

// element encodes a noun, also if it is empty.
func element(v *Visitor, field msg.FieldNumber, n Noun) {
	b, mark := msg.OpenMessage(v.b, field, 0)
	v.b = b
	n.Fields(v)
	v.b = msg.CloseMessage(v.b, mark)
}

// Repeated visits a list of nouns.
func Repeated[T any, P interface {
	*T
	Noun
}](v *Visitor, field msg.FieldNumber, list *[]T) {
	RepeatedAs(v, field, list, func(n *T) Noun { return P(n) })
}

// RepeatedAs visits a list of structs that become nouns by a conversion.
func RepeatedAs[T any](v *Visitor, field msg.FieldNumber, list *[]T, as func(*T) Noun) {
	switch {
	case v.encoding:
		for n := range *list {
			element(v, field, as(&(*list)[n]))
		}
	case v.at(field):
		*list = append(*list, *new(T))
		v.decodeSub(as(&(*list)[len(*list)-1]))
	case v.list != nil:
		v.listed(field, "", true, as(new(T)))
	}
}

// Texts visits a list of strings.
func (v *Visitor) Texts(field msg.FieldNumber, list *[]string) {
	switch {
	case v.encoding:
		for _, s := range *list {
			v.b = msg.AppendStringElement(v.b, field, s)
		}
	case v.at(field):
		*list = append(*list, v.d.Text())
	default:
		v.listed(field, "string", true, nil)
	}
}

// Numbers visits a packed list of numbers.
func (v *Visitor) Numbers(field msg.FieldNumber, list *[]uint64) { Packed(v, field, list) }

// Packed visits a packed list of numbers of any type.
func Packed[T ~uint16 | ~uint32 | ~uint64](v *Visitor, field msg.FieldNumber, list *[]T) {
	switch {
	case v.encoding:
		v.b = msg.AppendPackedField(v.b, field, *list)
	case v.at(field):
		*list = msg.DecodePacked(v.d, *list)
	default:
		v.listed(field, "uint64", true, nil)
	}
}

// Headers visits a list of headers.
func (v *Visitor) Headers(field msg.FieldNumber, list *[]msg.Header) {
	RepeatedAs(v, field, list, func(h *msg.Header) Noun { return (*header)(h) })
}

// TaskHeaders visits the headers of a task, and its InputFields, which travel among them.
func (v *Visitor) TaskHeaders(field msg.FieldNumber, t *msg.Task) {
	switch {
	case v.encoding:
		v.b = msg.AppendTaskHeaders(v.b, field, t)
	case v.at(field):
		v.d.TaskHeader(t)
	default:
		v.Headers(field, &t.Headers)
	}
}

type header msg.Header

func (h *header) Fields(v *Visitor) {
	v.Text(1, &h.Name)
	v.Text(2, &h.Value)
}

// ContentType is the content type of payloads that hold a noun.
const ContentType = "application/x-protobuf"

// Append appends the encoding of a noun.
func Append(b []byte, n Noun) []byte {
	v := Visitor{encoding: true, b: b}
	n.Fields(&v)
	return v.b
}

// Decode decodes a noun into its zero value, which keeps no reference to b. Errors name
// the noun.
func Decode(name string, b []byte, n Noun) error {
	d := msg.NewDecoder(name, b)
	decodeFields(&d, n, false)
	return d.Err()
}

// DecodeKnown is Decode, but it skips all unknown fields. Nouns that package msg encodes
// still have critical fields.
func DecodeKnown(name string, b []byte, n Noun) error {
	d := msg.NewDecoder(name, b)
	decodeFields(&d, n, true)
	return d.Err()
}

// Encoded is a noun whose last fields are encoded already.
type Encoded struct {
	Head Noun
	Rest []byte
}

// Fields implements Noun. It can only encode.
func (e *Encoded) Fields(v *Visitor) {
	e.Head.Fields(v)
	v.b = append(v.b, e.Rest...)
}

func decodeFields(d *msg.Decoder, n Noun, lenient bool) {
	(&Visitor{d: d, lenient: lenient}).decode(n)
}

func (v *Visitor) decode(n Noun) {
	for v.d.Next() {
		v.current, v.taken = v.d.Field(), false
		n.Fields(v)
		if !v.taken && !v.lenient {
			v.d.Unknown()
		}
	}
}

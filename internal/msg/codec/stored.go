package codec

import "github.com/holdfast-io/holdfast/internal/msg"

// Stored visits a noun that package msg encodes. Schemas do not list it.
func Stored[T any](v *Visitor, field msg.FieldNumber, n *T, encode func([]byte, msg.FieldNumber, *T) []byte, decode func(*msg.Decoder) T) {
	switch {
	case v.encoding:
		v.b = encode(v.b, field, n)
	case v.at(field):
		*n = decode(v.d)
	}
}

// StoredList visits a list of nouns that package msg encodes. The function encode also
// encodes an empty noun.
func StoredList[T any](v *Visitor, field msg.FieldNumber, list *[]T, encode func([]byte, msg.FieldNumber, *T) []byte, decode func(*msg.Decoder) T) {
	switch {
	case v.encoding:
		for n := range *list {
			v.b = encode(v.b, field, &(*list)[n])
		}
	case v.at(field):
		*list = append(*list, decode(v.d))
	}
}

// Pointer adapts a function of package msg for Stored and StoredList: the noun is a pointer
// and may be nil.
func Pointer[T any](encode func([]byte, msg.FieldNumber, *T) []byte) func([]byte, msg.FieldNumber, **T) []byte {
	return func(b []byte, field msg.FieldNumber, n **T) []byte {
		if *n == nil {
			return b
		}
		return encode(b, field, *n)
	}
}

package form

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/gojson"
)

// These follow the advice to change a type, which is of no use if the type belongs to another module.
const (
	CopyAdvice  = "; or copy what you need into a type of your own"
	PlainAdvice = "; or accept what encoding/json makes of it, with holdfast.WithCodec(holdfast.PlainJSON()) on its declaration"
)

// PlainCaveat returns the words that follow PlainAdvice if encoding/json writes no field of a struct, and "" otherwise.
// The advice suits a lost cache, but would turn an amount of money into zero.
func PlainCaveat(t reflect.Type) string {
	p := reflect.PointerTo(t)
	if p.Implements(jsonMarshaler) || p.Implements(textMarshaler) || gojson.HasNewMarshaler(p) {
		return ""
	}
	if slices.ContainsFunc(gojson.Fields(t), func(f gojson.Field) bool { return f.Role == gojson.Written }) {
		return ""
	}
	return fmt.Sprintf(", but that codec stores %v as {}, so its whole value would be lost", t)
}

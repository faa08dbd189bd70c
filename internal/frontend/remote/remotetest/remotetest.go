// Package remotetest fills structs with values, for tests of their encoding.
//
// Invariants:
//
//  1. After Fill, no exported field is zero, so that a test notices each field that an
//     encoder or a decoder forgets.
//
// Only tests import the package.
package remotetest

import "reflect"

// depthMax bounds pointers and slices, which may lead back to the same type.
const depthMax = 4

// Fill sets each field of the struct that p points to, and of the structs in it. Lists
// get two elements. Enumerations get their second member.
func Fill(p any) { fill(reflect.ValueOf(p).Elem(), 1) }

func fill(v reflect.Value, depth int) {
	switch v.Kind() {
	case reflect.Struct:
		for n := range v.NumField() {
			fill(v.Field(n), depth)
		}
	case reflect.Pointer:
		if depth < depthMax {
			v.Set(reflect.New(v.Type().Elem()))
			fill(v.Elem(), depth+1)
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			v.SetBytes([]byte("some bytes"))
			return
		}
		if depth < depthMax {
			v.Set(reflect.MakeSlice(v.Type(), 2, 2))
			for n := range 2 {
				fill(v.Index(n), depth+1)
			}
		}
	case reflect.Array:
		for n := range v.Len() {
			v.Index(n).SetUint(uint64(n + 1))
		}
	case reflect.String:
		v.SetString("text of " + v.Type().Name())
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int64:
		v.SetInt(123456789)
	default:
		v.SetUint(2)
	}
}

package spelling

import (
	"errors"
	"flag"
	"reflect"
	"slices"
	"strings"
)

// ErrEmpty is the error for the empty value of a flag. A shell passes one for a variable that is not set, and
// taking it for an absent flag would switch off a login, a database or encryption.
var ErrEmpty = errors.New("want a value, or leave the flag out")

// Names returns the names of the flags in a set.
func Names(set *flag.FlagSet) (names []string) {
	set.VisitAll(func(f *flag.Flag) { names = append(names, f.Name) })
	return names
}

// RefuseEmpty makes an empty value an error for the flags of a set, with some exceptions. Call it after Flags.
func RefuseEmpty(set *flag.FlagSet, except ...string) {
	set.VisitAll(func(f *flag.Flag) {
		if slices.Contains(except, f.Name) {
			return
		}
		switch v := f.Value.(type) {
		case nonEmpty, interface{ IsBoolFlag() bool }: // these refuse it already
		case *Value:
			v.inner = nonEmpty{v.inner}
		default:
			f.Value = nonEmpty{v}
		}
	})
}

// nonEmpty is the value of a flag that refuses the empty text. It serves the packages flag and pflag.
type nonEmpty struct{ inner flag.Value }

// Set implements flag.Value.
func (v nonEmpty) Set(text string) error {
	if text == "" {
		return ErrEmpty
	}
	return v.inner.Set(text)
}

// String implements flag.Value. Package flag also calls it on a zero value.
func (v nonEmpty) String() string {
	if v.inner == nil {
		return ""
	}
	return v.inner.String()
}

// Get implements flag.Getter.
func (v nonEmpty) Get() any {
	if getter, ok := v.inner.(flag.Getter); ok {
		return getter.Get()
	}
	return nil
}

// Type implements pflag.Value. It returns the name that pflag derives for a value of package flag.
func (v nonEmpty) Type() string {
	if typed, ok := v.inner.(interface{ Type() string }); ok {
		return typed.Type()
	}
	t := reflect.TypeOf(v.inner)
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return strings.TrimSuffix(t.Name(), "Value")
}

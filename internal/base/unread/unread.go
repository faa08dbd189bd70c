// Package unread finds the parts of a request or a command line that their receiver would ignore, so that
// it can refuse them before it changes anything.
//
// Invariants:
//
//  1. A part that says nothing, such as an empty JSON object or the same flag with the same value, does not count.
//  2. No function sets a flag.
package unread

import (
	"flag"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/base/web"
)

// emptyBodies are the bodies that clients send for lack of a value, without their white space.
var emptyBodies = []string{"", "{}", "[]", "null", "false", `""`}

// emptyBytesMax leaves room for white space.
const emptyBytesMax = 1 << 10

// HasBody reads the body of a request, and reports whether it says something or cannot be read.
func HasBody(w http.ResponseWriter, r *http.Request) bool {
	body, err := web.ReadBody(w, r, emptyBytesMax)
	return err != nil || !IsEmptyBody(body)
}

// IsEmptyBody reports whether a body says nothing.
func IsEmptyBody(body []byte) bool {
	return len(body) <= emptyBytesMax && slices.Contains(emptyBodies, strings.Join(strings.Fields(string(body)), ""))
}

// Repeats finds the flags that have two different values. The zero value is ready for use.
type Repeats struct {
	Names []string // in the order of their second values
	first map[string]string
}

// Note adds one use of a flag.
func (r *Repeats) Note(name, value string) {
	if r.first == nil {
		r.first = map[string]string{}
	}
	if first, seen := r.first[name]; !seen {
		r.first[name] = value
	} else if first != value && !slices.Contains(r.Names, name) {
		r.Names = append(r.Names, name)
	}
}

// RepeatedFlags returns the flags of a set that have two different values in some arguments, which the set accepts.
func RepeatedFlags(set *flag.FlagSet, arguments []string) []string {
	var repeats Repeats
	noting := flag.NewFlagSet("", flag.ContinueOnError)
	noting.SetOutput(io.Discard)
	set.VisitAll(func(f *flag.Flag) {
		add := noting.Func
		if boolean, ok := f.Value.(interface{ IsBoolFlag() bool }); ok && boolean.IsBoolFlag() {
			add = noting.BoolFunc
		}
		add(f.Name, "", func(value string) error {
			repeats.Note(f.Name, value)
			return nil
		})
	})
	_ = noting.Parse(arguments) // the set has accepted them
	return repeats.Names
}

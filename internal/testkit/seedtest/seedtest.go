// Package seedtest checks a property with random inputs, and needs no other module. It is for the
// tests inside of the packages that users import, whose modules "go mod tidy" would fetch. A
// property that needs only exported names belongs in package laws, which can shrink its inputs.
//
// Invariants:
//
//  1. The seed decides all draws, and a failure prints it.
//  2. Bounds and numbers of every magnitude are frequent.
package seedtest

import (
	"flag"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
	"unicode"
)

var only = flag.Uint64("property-seed", 0, "check each property with this seed alone")

// T is a test with the random source of one seed.
type T struct {
	*testing.T
	random *rand.Rand
}

// Check runs a property with 100 new seeds, or 20 with -short, until it fails. The variable RAPID_SEED
// sets the first of them, as it does for the properties of package laws.
func Check(t *testing.T, property func(*T)) {
	t.Helper()
	count := 100
	seed, err := strconv.ParseUint(os.Getenv("RAPID_SEED"), 10, 64)
	if err != nil {
		seed = rand.Uint64()
	}
	if *only != 0 {
		seed, count = *only, 1
	} else if testing.Short() {
		count = 20
	}
	defer func() { // also after a panic
		if count > 0 {
			t.Logf("repeat with -run '^%s$' -property-seed=%d", t.Name(), seed)
		}
	}()
	for ; count > 0; seed, count = seed+1, count-1 {
		if property(&T{t, rand.New(rand.NewPCG(seed, 0))}); t.Failed() {
			return
		}
	}
}

// In draws a number from low to high, both included.
func In[N ~int | ~int64 | ~uint64](t *T, low, high N) N {
	n := N(t.random.Uint64() >> t.random.IntN(64))
	if t.Bool() {
		n = -n
	}
	switch choice, size := t.random.IntN(16), uint64(high-low)+1; {
	case choice == 0:
		return low
	case choice == 1:
		return high
	case choice < 12 && low <= n && n <= high, size == 0: // 0: all 64 bits
		return n
	default:
		return low + N(t.random.Uint64N(size))
	}
}

// Bool draws true or false.
func (t *T) Bool() bool { return t.random.IntN(2) == 0 }

// Of draws one of some values.
func Of[V any](t *T, values ...V) V { return values[In(t, 0, len(values)-1)] }

// List draws up to lengthMax values.
func List[V any](t *T, lengthMax int, draw func() V) []V {
	list := make([]V, In(t, 0, lengthMax))
	for i := range list {
		list[i] = draw()
	}
	return list
}

// Bytes draws up to lengthMax bytes.
func (t *T) Bytes(lengthMax int) []byte {
	return List(t, lengthMax, func() byte { return byte(In(t, 0, 255)) })
}

// Text draws valid UTF-8 of up to runesMax characters.
func (t *T) Text(runesMax int) string {
	return string(List(t, runesMax, func() rune { return rune(In[int](t, 0, unicode.MaxRune)) }))
}

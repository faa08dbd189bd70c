// Package fulltest decides which tests run, and how long.
//
// A plain `go test` leaves out the tests that call Slow or Drill. With HOLDFAST_FULL_TEST=1, as in
// `.ci/run all`, every test runs in its short form. With HOLDFAST_LONG_TEST=1, as in `.ci/run long`,
// every test runs with all of its seeds, crash points and sizes.
//
// Invariants:
//
//  1. Each check runs, unless it calls Drill or Slow: only the number of its repetitions differs.
//
//  2. A sample depends only on CI_SEED and the name of its test.
//
// Only tests import the package.
package fulltest

import (
	"flag"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
)

// The names of the environment variables.
const (
	fullVariable = "HOLDFAST_FULL_TEST"
	longVariable = "HOLDFAST_LONG_TEST"
	seedVariable = "CI_SEED"
)

// Long reports whether tests take their long form.
func Long() bool { return os.Getenv(longVariable) == "1" }

// runsSlowTests reports whether every test runs, in either form.
func runsSlowTests() bool { return os.Getenv(fullVariable) == "1" || Long() }

// Count returns a number of repetitions, a size or a duration for the present form.
func Count[N ~int | ~int64 | ~uint64](short, long N) N {
	if Long() {
		return long
	}
	return short
}

// Sample returns all cases in the long form, and otherwise n of them, in their order. CI_SEED chooses
// those. `.ci/run` derives it from the commit, so successive commits try different cases.
func Sample[T any](t testing.TB, n int, cases []T) []T {
	t.Helper()
	if Long() || n >= len(cases) {
		return cases
	}

	seed := os.Getenv(seedVariable)
	t.Logf("%d of %d cases, chosen by %s=%s; %s=1 runs all", n, len(cases), seedVariable, seed, longVariable)
	hash := fnv.New64a()
	hash.Write([]byte(seed + " " + t.Name()))
	indexes := rand.New(rand.NewPCG(hash.Sum64(), 0)).Perm(len(cases))[:n]
	slices.Sort(indexes)

	sample := make([]T, n)
	for i, index := range indexes {
		sample[i] = cases[index]
	}
	return sample
}

// Drill skips a test that waits for many seconds of real time, unless every test runs.
func Drill(t testing.TB) {
	t.Helper()
	if !runsSlowTests() {
		t.Skipf("a drill in real time: %s=1 runs it, as .ci/run all does", fullVariable)
	}
}

// Slow skips a test that is slow by nature, unless every test runs or the flag -run selects
// it. The reason continues "it", as in "runs the compiler".
func Slow(t testing.TB, reason string) {
	t.Helper()
	if !runsSlowTests() && flag.Lookup("test.run").Value.String() == "" {
		t.Skipf("it %s: -run or %s=1 runs it, as .ci/run all does", reason, fullVariable)
	}
}

// Spacious makes garbage collections less frequent. Simulations have little live memory and
// much garbage, and would spend up to half of their time in the collector. A package of such
// tests calls Spacious in a variable:
//
//	var _ = fulltest.Spacious()
func Spacious() (percentBefore int) { return debug.SetGCPercent(400) }

// SpaciousWithStores is Spacious for tests that open and close many stores, and reports whether it has had an effect.
//
// It has none with the tag invariants, which also switches on Pebble's checks for leaks. Their finalizers keep each
// closed store for one more collection. Such a store counts as live, so the heap would grow with every collection.
func SpaciousWithStores() bool {
	if invariant.Enabled {
		return false
	}
	Spacious()
	return true
}

// waitingTests is the least number of parallel tests after Waiting: twice that of two processors.
const waitingTests = 4

// Waiting runs more tests in parallel than a small machine has processors. A package whose tests
// mostly wait calls it in a variable, as with Spacious. The flag -parallel takes precedence. Waiting
// does nothing in the long form, whose drills need the processors.
func Waiting() error {
	if Long() {
		return nil
	}
	testing.Init() // registers the flag
	return flag.Set("test.parallel", strconv.Itoa(max(waitingTests, runtime.GOMAXPROCS(0))))
}

// Named reports whether the flag -run contains a word. A test that is asked for by its name may
// take longer.
func Named(word string) bool { return strings.Contains(flag.Lookup("test.run").Value.String(), word) }

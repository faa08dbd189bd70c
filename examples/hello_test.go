//go:build integration

package examples_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/examples/hello/hello"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

var greetings = []string{"Hello, Amsterdam!", "Hello, Berlin!", "Hello, Copenhagen!", "Hello, Dublin!", "Hello, Edinburgh!"}

// TestFiveGreetingsThroughCrashes starts runs while it kills the process. Each run returns
// the five greetings, and its journal has exactly five activities.
func TestFiveGreetingsThroughCrashes(t *testing.T) {
	const runs = 40 // between two kills
	kills := fulltest.Count(3, 8)
	s := start(t, "hello", 1)
	c := s.Client()
	id := func(kill, n int) string { return fmt.Sprintf("run-%d-%d", kill, n) }
	begin := func(kill int) {
		for n := range runs {
			if _, err := hello.Hello5.Submit(c, id(kill, n), holdfast.None); err != nil {
				t.Fatal(err)
			}
		}
	}
	s.Survive(kills, begin, "the last run has ended", func() bool {
		status, err := hello.Hello5.Status(c, id(kills-1, runs-1))
		return err == nil && status.Status == "completed"
	})
	for kill := range kills {
		for n := range runs {
			got, err := hello.Hello5.Result(c, id(kill, n))
			if err != nil || !slices.Equal(got, greetings) {
				t.Errorf("%s: got %q, %v, want %q", id(kill, n), got, err, greetings)
			}
		}
		history := s.Get("/v1/workflows/hello5/" + id(kill, runs-1) + "/history")
		if n := strings.Count(history, `"kind":"activity"`); n != len(greetings) {
			t.Errorf("%d activities in the journal, want %d: %s", n, len(greetings), history)
		}
	}
}

//go:build integration

package main

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// TestCountsAreExactThroughCrashes kills the process while it counts words.
func TestCountsAreExactThroughCrashes(t *testing.T) {
	fulltest.Slow(t, "kills processes")
	text := strings.Repeat("to be or not to be that is the question ", 30)
	const texts = 10
	s := crashtest.Start(t, 1)
	c := s.Client()
	ask := func(int) {
		if err := Split.Submit(c, "s", text); err != nil {
			t.Fatal(err)
		}
	}
	words := len(strings.Fields(text)) * texts
	var got Gatherer
	s.Survive(texts, ask, "all words are gathered", func() bool {
		g, _, err := Gatherers.Inspect(c, gatherer)
		got = g.Data
		return err == nil && got.Reports >= words
	})
	if want := (Gatherer{Reports: words, Highest: Report{"be", 60 * texts}}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if n, _, err := Counters.Inspect(c, "question"); err != nil || n.Data.N != 30*texts {
		t.Errorf("question: got %+v, %v, want %d", n, err, 30*texts)
	}
}

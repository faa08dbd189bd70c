package workflow_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: a replay takes the way that the turns took under the unified rules, also if those came in the middle of the run.

// newUnifiedRecording returns a generated run. Every third one begins with the old rules.
func newUnifiedRecording(seed int) *recording {
	w := newRecording(seed)
	w.unifiedFrom = 1
	if seed%3 == 0 {
		w.unifiedFrom += uint64(w.dice.below(16))
	}
	return w
}

func TestEachJournalOfTheUnifiedRulesFitsItsCode(t *testing.T) {
	checkEachJournal(t, newUnifiedRecording)
}

// Every second run gets the newest rules in its middle, perhaps during a cancellation or an ending.
func TestEachJournalOfTheNewestRulesFitsItsCode(t *testing.T) {
	checkEachJournal(t, func(seed int) *recording {
		w := newUnifiedRecording(seed)
		w.defaultsFrom = 1 + uint64(seed%2*w.dice.below(16))
		return w
	})
}

func checkEachJournal(t *testing.T, recordingOf func(seed int) *recording) {
	for seed := range fulltest.Count(300, programsFull) {
		w := recordingOf(seed)
		if w.header.Seed.IsZero() && w.code.Locks { // see TestGeneratedRunsThatHaveEndedFitTheirCode
			continue
		}
		w.deploys = false
		w.afterTurn = func() {
			if o := w.ask(msg.ModeQuery, msg.HandlerCheck, nil); o.Fault != "" {
				t.Fatalf("program %d: %s\n%s\n%s", seed, o.Fault, describe(w.code), w.portableTrace())
			}
		}
		w.play()
	}
}

// Open runs replay these journals too, so the file is never written again once a release has these rules.
func TestUnifiedRulesGiveTheRecordedOutcomes(t *testing.T) {
	file, err := os.ReadFile("testdata/outcomes-rules-1.txt")
	if err != nil {
		t.Fatal(err)
	}
	for seed, want := range strings.Split(string(file), "\n")[:fulltest.Count(1000, programsQuick)] {
		w := newUnifiedRecording(seed)
		w.runtime.AwaitReads()
		if fmt.Sprint(seed, " ", w.play().hash()) != want {
			t.Fatalf("program %d has other outcomes:\n%s\n%s", seed, describe(w.code), w.portableTrace())
		}
	}
}

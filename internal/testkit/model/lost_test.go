//go:build integration

package model

import (
	"os"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/model/exact"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// Goal: the model demands the outcome of a message that the other application cannot read. Method: the trace of such
// a case ends just after the code was mended, as it would if the message were lost.
func TestJudgeNoticesALostMessageToAnotherApplication(t *testing.T) {
	text, err := os.ReadFile("testdata/far-message-has-a-renamed-input.txt")
	if err != nil {
		t.Fatal(err)
	}
	root, err := script.Parse(string(text))
	if err != nil {
		t.Fatal(err)
	}

	r := check(t, root)
	mended := slices.IndexFunc(r.trace, func(e exact.Entry) bool { return e.Kind == exact.Mended })
	if r.Failure != nil || mended < 0 {
		t.Fatalf("got the failure %v, and the mend at %d:\n%s", r.Failure, mended, r.observations)
	}

	end := r.trace[mended].At + time.Minute
	lost := append(r.trace[:mended+1], exact.Entry{Kind: exact.Quiet, At: end}, exact.Entry{Kind: exact.Letters, At: end})
	if failure := exact.Judge(root, lost); failure == nil || failure.Law == exact.Undecided {
		t.Errorf("got %v for a message with neither a turn nor a dead letter", failure)
	}
}

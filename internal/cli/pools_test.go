//go:build integration

package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func TestPoolsShowHoldersOnlyWhileAttemptsWait(t *testing.T) {
	since := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	p := answer.Pool{Name: "p", Holders: []answer.SlotHolder{{Kind: "f", Key: "x\x1b[2J", Step: 2, Activity: "a", Worker: "w", Since: since}}}
	var holders, notes strings.Builder
	if printSlotWaits(&holders, &notes, &p); holders.Len()+notes.Len() > 0 {
		t.Errorf("without a wait: got %q and %q", &holders, &notes)
	}
	p.Oldest, p.Stalled = since, []string{"a"}
	printSlotWaits(&holders, &notes, &p)
	if got := holders.String(); !strings.HasSuffix(got, "\t2\ta\tw\t"+clock(since)+"\n") || strings.Contains(got, "\x1b") {
		t.Errorf("got the holders %q", got)
	}
	if got := notes.String(); !strings.Contains(got, "waits since "+clock(since)) || !strings.Contains(got, "no attempt of a for a minute") {
		t.Errorf("got the notes %q", got)
	}
}

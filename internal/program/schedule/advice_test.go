package schedule

import (
	"bytes"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/program"
)

func TestStoredRuleWithAWeekAndAWeekdayGoesOnWithItsNote(t *testing.T) {
	// The day of the rig is a Thursday, and the 26th.
	r := newRig(t, `{"cron":"0 11 * * THU"}`)
	r.root = bytes.Replace(r.root, []byte("0 11 * * THU"), []byte("0 11 1-7 * THU"), 1)

	refusal := r.try(program.SchedulePut, `{"cron":"0 12 1-7 * THU"}`)
	r.until("13:00").wants("11:00", 0, 0)

	if refusal == nil || !strings.Contains(refusal.Message, "THU#1") {
		t.Errorf("got %v, want a refusal with THU#1", refusal)
	}
	if shown := r.shown(); shown.Rule != "cron 0 11 1-7 * THU" || !strings.Contains(shown.Note, "THU#1") {
		t.Errorf("got %+v, want the stored rule with a note", shown)
	}
}

package schedule

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

func TestTurnIsNovelIfAnOlderNodeWouldNeedItsRule(t *testing.T) {
	for body, want := range map[string]bool{`{"monthly":28}`: false, `{"monthly":29}`: true, `{"cron":"0 9 1,30L * *"}`: true, `{"monthly":31}`: false} {
		if got := newRig(t, body).last.Novel; got != want {
			t.Errorf("%s: got %v, want %v", body, got, want)
		}
	}
	r := newRig(t, "")
	r.declared = &Declared{Plan: Plan{Repeat: &msg.Schedule{Cron: "0 9 30L * *"}, Policy: Policy{Overlap: wait}}}
	if r.do(handlerKeep, "").last.Novel {
		t.Error("the start of a server waits for other nodes")
	}
	if !r.do(program.ScheduleBackfill, fmt.Sprintf(`{"From":%d,"Until":%d}`, r.now.Add(-200*day), r.now)).last.Novel {
		t.Error("an older node may get the waiting times")
	}
}

func TestPutContinuesAScheduleThatARollbackHasStopped(t *testing.T) {
	r := newRig(t, `{"monthly":30}`)
	r.root = regexp.MustCompile(`,"due":\d+`).ReplaceAll(r.root, nil)
	stopped, _ := DecodeState(r.root)
	mended, _ := DecodeState(r.do(program.SchedulePut, `{"monthly":30}`).root)
	if stopped.Show("job/s").Problem == "" || mended.Show("job/s").Next.Day() != 30 {
		t.Errorf("got %+v and then %+v, want a problem and then a next time", stopped, mended)
	}
}

package schedule

import (
	"regexp"
	"testing"

	"github.com/holdfast-io/holdfast/internal/program"
)

func TestPutContinuesAScheduleThatARollbackHasStopped(t *testing.T) {
	r := newRig(t, `{"monthly":30}`)
	r.root = regexp.MustCompile(`,"due":\d+`).ReplaceAll(r.root, nil)
	stopped, _ := DecodeState(r.root)
	mended, _ := DecodeState(r.do(program.SchedulePut, `{"monthly":30}`).root)
	if stopped.Show("job/s").Problem == "" || mended.Show("job/s").Next.Day() != 30 {
		t.Errorf("got %+v and then %+v, want a problem and then a next time", stopped, mended)
	}
}

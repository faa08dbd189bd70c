//go:build integration

package node

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/marks"
)

const testPause = 11 * time.Minute

// pause offers the search a pause. The last process has left the mark of one run's attempt.
func (r *searchRig) pause(left time.Duration, marked string) {
	r.group.config.CrashPauseEnd = time.Now().Add(left)
	r.group.search.pause(r.group, []marks.Found{{Input: attemptOf(marked).Fingerprint()}})
}

func TestCrashPauseHoldsTheAttemptsThatWereDueAndCanWait(t *testing.T) {
	for name, c := range map[string]struct {
		change func(r *msg.TaskRun, now msg.Time)
		waits  bool
	}{
		"inherited":                  {func(r *msg.TaskRun, _ msg.Time) { r.Inherited = true }, true},
		"with a new permit":          {func(r *msg.TaskRun, _ msg.Time) { r.Ticket = new(msg.Ticket) }, true},
		"at most once, not begun":    {func(r *msg.TaskRun, _ msg.Time) { r.Task.Once = msg.OnceReady }, true},
		"with a late deadline":       {func(r *msg.TaskRun, now msg.Time) { r.Task.Deadline = now.Add(2 * time.Hour) }, true},
		"with a late timer":          {func(r *msg.TaskRun, now msg.Time) { r.NeededBy = now.Add(2 * time.Hour) }, true},
		"with a deadline soon after": {func(r *msg.TaskRun, now msg.Time) { r.Task.Deadline = now.Add(testPause + time.Second) }, false},
		"with too little to spare":   {func(r *msg.TaskRun, now msg.Time) { r.Task.Deadline = now.Add(9 * testPause) }, false},
		"with an early timer":        {func(r *msg.TaskRun, now msg.Time) { r.NeededBy = now.Add(time.Minute) }, false},
		"with a timer soon after":    {func(r *msg.TaskRun, now msg.Time) { r.NeededBy = now.Add(2 * testPause) }, false},
		"with an early deadline":     {func(r *msg.TaskRun, now msg.Time) { r.Task.Deadline = now.Add(time.Minute) }, false},
		"at most once, begun":        {func(r *msg.TaskRun, _ msg.Time) { r.Task.Once = msg.OnceBegun }, false},
		"new":                        {func(r *msg.TaskRun, now msg.Time) { r.Task.Asked = now }, false},
		"a later retry":              {func(r *msg.TaskRun, now msg.Time) { r.Task.Due = now }, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newSearchRig(t, 4, "suspect")
				r.pause(testPause, "suspect")
				other := attemptOf("other")
				c.change(other, r.group.now())

				r.request(other, attemptOf("suspect"))

				if c.waits {
					r.wantBegun(testPause - time.Second)
					r.wantBegun(time.Minute, "suspect", "other")
				} else {
					r.wantBegun(time.Second, "other")
					r.wantBegun(testPause, "other", "suspect")
				}
			})
		})
	}
}

func TestNoCrashPauseBeginsThatCannotHelp(t *testing.T) {
	for name, offer := range map[string]func(*searchRig){
		"the process is old enough": func(r *searchRig) { r.pause(-time.Second, "suspect") },
		"no attempt is suspected":   func(r *searchRig) { r.pause(testPause, "cleared") },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newSearchRig(t, 4, "suspect")
				offer(r)
				r.request(attemptOf("cleared"))
				r.wantBegun(time.Second, "cleared")
			})
		})
	}
}

func TestDescriptionOfACrashPauseIsBounded(t *testing.T) {
	ids := strings.Split("abcdefghijkl", "")
	r := newSearchRig(t, 4, ids...)
	r.pause(testPause, "a")
	for _, id := range append(ids, "innocent") {
		r.request(attemptOf(id))
	}

	got := r.group.search.describePause(r.group)

	if got.Attempts != 13 || len(got.Suspects) != 10 || got.SuspectsOmitted != 2 {
		t.Errorf("got %+v, want 13 attempts, 10 suspects and 2 omitted ones", got)
	}
}

package activity_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/activity"
	"github.com/holdfast-io/holdfast/internal/program"
)

func permitted(step msg.StepNumber, name string, change func(*msg.TaskRun)) *msg.TaskRun {
	r := run(step, name)
	r.Ticket = &msg.Ticket{Name: msg.TicketName{Run: 1, Step: step}}
	if change != nil {
		change(r)
	}
	return r
}

func useText(u *msg.Use) string {
	return fmt.Sprintf("use %d: ended %v, began %v %v ago", u.Ticket.Step, u.Ended, u.Began, u.Ago)
}

func TestPermitIsReportedWhenItsFunctionHasReturned(t *testing.T) {
	inTime(t, func(t *testing.T) {
		deaf := func(*call) error { time.Sleep(5 * time.Second); return nil }
		r := newRig(t, activity.Config{}, map[string]function{"deaf": deaf}, program.Activity{Name: "deaf", Concurrency: 1})

		r.submit(permitted(1, "deaf", func(r *msg.TaskRun) { r.Ticket.TellAfter = time.Second }), permitted(2, "deaf", nil))
		r.want("0s begin 1")
		r.interrupt(2)
		r.want("0s use 2: ended true, began false 0s ago")
		time.Sleep(5 * time.Second)
		r.want("1s use 1: ended false, began true 1s ago", "5s use 1: ended true, began true 5s ago", "5s done 1")

		r.submit(permitted(3, "deaf", func(r *msg.TaskRun) { r.Task.Timeout = time.Second }))
		time.Sleep(5 * time.Second)
		r.want("5s begin 3", "7s done 3: deadline_exceeded, retryable", "10s use 3: ended true, began true 5s ago")

		r.submit(permitted(4, "deaf", nil))
		r.want("10s begin 4")
		r.interrupt(4)
		time.Sleep(5 * time.Second)
		r.want("15s use 4: ended true, began true 5s ago")

		r.submit(permitted(5, "deaf", func(r *msg.TaskRun) { r.Inherited = true }), permitted(6, "deaf", func(r *msg.TaskRun) { r.Unwanted = true }))
		r.want("15s use 5: ended true, began true 0s ago", "15s use 6: ended true, began false 0s ago")
		r.end()
	})
}

func TestNodeWithoutALeaseRunsNoAttemptWithAPermit(t *testing.T) {
	inTime(t, func(t *testing.T) {
		deposed := false
		r := newRig(t, activity.Config{Deposed: func() bool { return deposed }}, map[string]function{"slow": sleep(time.Minute)})
		r.submit(permitted(1, "slow", nil), run(2, "slow"))
		r.want("0s begin 1", "0s begin 2")
		deposed = true
		r.InterruptPermitted()
		r.want("0s use 1: ended true, began true 0s ago")
		r.submit(permitted(3, "slow", nil))
		time.Sleep(time.Minute)
		r.want("0s use 3: ended true, began false 0s ago", "1m0s done 2")
		r.end()
	})
}

func TestEndOfAPermitFollowsTheTimeout(t *testing.T) {
	inTime(t, func(t *testing.T) {
		r := newRig(t, activity.Config{}, map[string]function{"deaf": func(*call) error { time.Sleep(3 * time.Second); return nil }})
		r.logPause = 2 * time.Second // the function returns while it is left behind
		r.submit(permitted(1, "deaf", func(r *msg.TaskRun) { r.Task.Timeout = time.Second }))
		time.Sleep(5 * time.Second)
		r.want("0s begin 1", "4s done 1: deadline_exceeded, retryable", "4s use 1: ended true, began true 4s ago")
		r.end()
	})
}

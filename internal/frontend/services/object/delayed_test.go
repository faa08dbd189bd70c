package object

import (
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

var booked = fmt.Sprint("run#", stepBooked)

func sendAt(run int, due time.Duration) string {
	in := invoke.Input{ID: idOf(run), Target: invoke.Target{Sort: invoke.SortExclusive}, Due: msg.Time(due)}
	return string(in.Payload().Body)
}

func TestDelayedRunsGetTheKeyInTheOrderOfTheirTimes(t *testing.T) {
	r := newRig(t)
	for _, run := range []int{3, 1, 2} {
		r.expect(run, invoke.ObjectSendLater, sendAt(run, time.Duration(run)*time.Hour), booked)
	}
	r.equal(r.expect(1, invoke.ObjectSendLater, sendAt(1, time.Minute), ""), "false")
	r.now = msg.Time(4 * time.Hour)
	r.expect(4, invoke.ObjectSend, sendAt(4, 0), booked)
	for _, run := range []int{4, 3, 2} {
		r.expect(run, invoke.ObjectEnter, exclusive, "later")
	}
	r.equal(fmt.Sprint(r.Len(fieldEntered)), "3")
	r.expect(1, invoke.ObjectEnter, exclusive, "run#5")
	r.expect(3, msg.HandlerReplied, fmt.Sprint(stepBooked), "run#6 fail:3") // it was killed
	r.expect(1, msg.HandlerReplied, fmt.Sprint(stepBooked), "")
	r.expect(1, msg.HandlerReplied, "5", "run#7 answer:2")
	r.equal(fmt.Sprint(r.Len(fieldEntered)), "0")
	r.expect(2, msg.HandlerReplied, "6", "answer:4")
	r.expect(4, msg.HandlerReplied, "7", "delete")
}

func TestRunThatIsNotDueHoldsUpNoOther(t *testing.T) {
	r := newRig(t)
	r.expect(1, invoke.ObjectSendLater, sendAt(1, time.Hour), booked)
	r.expect(2, invoke.ObjectSendLater, sendAt(2, 2*time.Hour), booked)
	r.expect(3, invoke.ObjectSend, sendAt(3, 0), "run#3")
	r.expect(3, msg.HandlerReplied, "3", "")
	r.expect(2, invoke.ObjectEnter, exclusive, "run#4") // it was restarted
	r.expect(2, msg.HandlerReplied, "4", "")
	r.expect(1, msg.HandlerReplied, fmt.Sprint(stepBooked), "delete") // it was cancelled
}

func TestStateOfAWorkflowLastsForItsOwnRetention(t *testing.T) {
	r := newRig(t)
	for i, want := range []time.Duration{7 * time.Hour, time.Hour} {
		r.turn(1, invoke.ObjectEnter, fmt.Sprint(int(invoke.SortWorkflow)))
		if i == 0 {
			r.expect(1, invoke.ObjectRetain, fmt.Sprint(int64(want)), "")
		}
		r.equal(time.Duration(r.turn(1, msg.HandlerReplied, fmt.Sprint(i+1)).Remind[0].Due).String(), want.String())
	}
}

func TestDelayOfAClientCountsByTheClockOfTheObject(t *testing.T) {
	const now = msg.Time(5 * time.Hour)
	for want, marks := range map[msg.Time]msg.Marks{
		now.Add(50 * time.Second): msg.MarksOf(msg.RareMarks{Start: msg.StartMarks{Delay: 50 * time.Second, HasDelay: true}}),
		msg.Time(time.Hour):       {}, // from a handler
	} {
		m := &msg.Message{Handler: invoke.ObjectSendLater, Marks: marks, Payload: msg.Payload{Body: []byte(sendAt(1, time.Hour))}}
		start := Turn(&msg.Turn{Now: now, State: newRig(t).snapshot(), Message: m}, time.Hour).Sends[0]
		if start.NotBefore != want || start.Marks.Start() != (msg.StartMarks{}) {
			t.Errorf("got a start at %d with %v, want one at %d without the delay", start.NotBefore, start.Marks.Start(), want)
		}
	}
}

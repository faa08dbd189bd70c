package courier

import (
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: an attempt tells the age of the first one that may have arrived, and no other. Method: the test records each
// retry as the engine does.

func TestAgeCountsFromTheFirstAttemptThatMayHaveArrived(t *testing.T) {
	var (
		lost    = &client.Error{Code: msg.CodeUnavailable, InTransit: true, Unknown: true}
		refused = &client.Error{Code: msg.CodeUnavailable, InTransit: true}
		denied  = &client.Error{Code: msg.CodeDenied, InTransit: true}
		later   = &client.Error{Code: msg.CodeUnavailable, InTransit: true, RetryAfter: time.Second}
	)

	// The attempts are due ten seconds apart. One with a downtime is the first of another process.
	type attempt struct {
		err      *client.Error
		downtime time.Duration
	}
	for name, c := range map[string]struct {
		attempts []attempt
		sent     bool // its submissions succeed
		before   bool // it has entered its outbox under the rules of release 0.9.0
		want     string
	}{
		"refusals":                      {attempts: []attempt{{err: refused}, {err: denied}, {err: later}, {}}, want: "[0 0 0 0]"},
		"a lost answer":                 {attempts: []attempt{{err: refused}, {err: lost}, {err: refused}, {}}, want: "[0 0 11 21]"},
		"later after a lost answer":     {attempts: []attempt{{err: lost}, {err: later}, {err: later}, {}}, want: "[0 11 11 11]"},
		"an accepted submission":        {attempts: []attempt{{err: refused}, {}}, sent: true, want: "[0 11]"},
		"a crash in the first attempt":  {attempts: []attempt{{refused, time.Minute}, {}}, want: "[61 71]"},
		"a restart between two denials": {attempts: []attempt{{err: denied}, {denied, time.Minute}, {}}, want: "[0 61 0]"},
		"a restart between two causes":  {attempts: []attempt{{err: refused}, {denied, time.Minute}, {}}, want: "[0 61 71]"},
		"a long downtime":               {attempts: []attempt{{err: denied}, {denied, 2 * time.Hour}, {}}, want: "[0 7201 7211]"},
		"an entry of the old rules":     {attempts: []attempt{{err: lost}, {}}, before: true, want: "[0 0]"},
	} {
		var ages []uint32
		var next *client.Error
		to := &callee{Remote: &msg.Remote{Name: "other"}, conn: answering(func(r client.Request) (client.Reply, error) {
			if r.Operation == client.Submit {
				return client.Reply{}, nil
			}
			ages = append(ages, r.Crossing.AgeSeconds)
			if next == nil {
				return client.Reply{}, nil
			}
			return client.Reply{}, next
		})}

		task := msg.Task{Asked: 1000, Due: 1000, Input: encode(&outboxEntry{Sent: c.sent, Aged: !c.before})}
		for _, a := range c.attempts {
			next = a.err
			now := task.Due.Add(a.downtime)
			d := newDelivery(to, &msg.TaskRun{Task: task, WasDue: a.downtime > 0}, now)
			v := d.attempt(t.Context(), task.Input)
			task.Err = d.withArrival(&msg.TaskOutcome{Err: v.Err, Retryable: v.Retryable}).Err
			task.Due = now.Add(10 * time.Second)
		}
		want(t, name, fmt.Sprint(ages), c.want)
	}
}

func TestOnlyTheServersOwnRefusalPutsARequestInDoubt(t *testing.T) {
	generated, chosen := outboxEntry{request: request{Run: 7}, Aged: true}, outboxEntry{Aged: true}
	want(t, "another input", generated.doubtAfter(&client.Error{Code: msg.CodeUnprocessable}), doubtInput)
	want(t, "a key of the program", chosen.doubtAfter(&client.Error{Code: msg.CodeUnprocessable}), "")
	want(t, "an expired key", chosen.doubtAfter(&client.Error{Code: msg.CodeOutcomeUnknown}), doubtExpired)
	for _, code := range []string{msg.CodeUnprocessable, msg.CodeOutcomeUnknown} {
		want(t, "a handler's "+code, generated.doubtAfter(&client.Error{Code: code, Final: true}), "")
	}
}

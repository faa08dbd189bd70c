package courier

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// This file speaks to the other application, and has the activities that ask about starts. Each error that is not its answer is retried.

const (
	// questionTime limits a question about starts, which the other application holds for 25 seconds.
	questionTime = 40 * time.Second
	// questionPause is the least time between the beginnings of two such waits. A server that stops ends them early.
	questionPause = 250 * time.Millisecond
	// simulatedHoldMax bounds a wait in a simulation, where each is twice as long as the last. Otherwise a run that
	// sleeps for a virtual year would cost a million questions.
	simulatedHoldMax = 30 * 24 * time.Hour
)

// callee is another application.
type callee struct {
	*msg.Remote
	conn client.Conn // see Application
}

func (c *callee) activity(verb string) string { return c.RemoteOutboxKind() + "." + verb }

// invoke makes one attempt of a request.
func (c *callee) invoke(ctx context.Context, r client.Request) (client.Reply, error) {
	if r.Header == nil { // The connection may be a wrapper that adds headers.
		r.Header = map[string]string{}
	}
	if r.Crossing == nil {
		r.Crossing = new(crossing.Marks)
	}
	if c.conn == nil {
		return client.FromContext(ctx).Invoke(ctx, r)
	}

	reply, err := c.conn.Invoke(ctx, r)
	if e, ok := errors.AsType[*client.Error](err); ok && e.Pause > 0 {
		// A proxy asks for a least pause. A short one must not undo the back-off of a long outage.
		backOff := msg.Retry{Max: deliveryPauseMax}
		if r.Operation == crossing.Await {
			backOff.Max = roundPauseMax
		}
		e.Pause = max(e.Pause, backOff.Pause(uint32(workflow.AttemptOf(ctx).Number)))
	}
	return reply, err
}

// retried returns the verdict on an attempt without an answer. Operators read its text as the cause of the wait.
func (c *callee) retried(cause error) workflow.Verdict {
	// The cause may have an internal address, or the page of a proxy.
	v := workflow.Verdict{Err: msg.Unanswered(c.Name, cause).MarkQuotes(cause.Error()), Retryable: true}
	if e, ok := errors.AsType[*client.Error](cause); ok {
		v.Pause = max(e.RetryAfter, e.Pause)
	}
	return v
}

// await is the activity of a poller. While nothing ends, it goes on without a record.
func (c *callee) await(ctx context.Context, input msg.Payload) workflow.Verdict {
	r, err := decode[round](input.Body)
	if err != nil {
		return c.retried(err)
	}

	// Nothing interrupts a look, so it must end although some partitions do not answer. The wait after it reports them.
	mustEnd := r.Looks

	// A task shows its last error until it ends, so an attempt after a failure only looks.
	r.Looks = r.Looks || workflow.AttemptOf(ctx).Number > 1
	for hold := crossing.WaitMax; ; hold = min(2*hold, simulatedHoldMax) {
		began := time.Now()
		report, err := c.ask(ctx, &r, hold)
		switch {
		case err != nil:
			return c.retried(err)
		case len(report.Starts) == 0 && report.Unavailable > 0 && !mustEnd:
			// A short pause keeps these starts from delaying the others.
			v := c.retried(fmt.Errorf("the partitions of %d runs of %s do not answer", report.Unavailable, r.Workflow))
			v.Pause = questionPause
			return v
		case len(report.Starts) > 0 || r.Looks:
			return workflow.Verdict{Output: encode(&report)}
		case c.conn != nil && !retry.Sleep(ctx, questionPause-time.Since(began)):
			return c.retried(ctx.Err())
		}
	}
}

// find is the activity of a child whose start the other application does not know. Its output is a crossing.End.
func (c *callee) find(ctx context.Context, input msg.Payload) workflow.Verdict {
	r, err := decode[round](input.Body)
	if err != nil {
		return c.retried(err)
	}

	r.Looks = true
	report, err := c.ask(ctx, &r, 0)
	run := msg.Ref{Kind: r.Workflow, Key: r.Starts[0].ID}
	switch {
	case err != nil:
		return c.retried(err)
	case len(report.Starts) == 0:
		return c.retried(fmt.Errorf("%s was lost, and has not ended since", run))
	case report.Starts[0].Status == crossing.Unknown:
		return c.retried(fmt.Errorf("%s is lost, by a restore or at the end of its retention: restore it there, "+
			"give it up with holdfast workflow fail %s %s, or start it again with holdfast workflow restart PARENT ID --from STEP --force",
			run, c.RemoteChildKind(run.Kind), shellWord(run.Key)))
	}
	return workflow.Verdict{Output: encode(&report.Starts[0])}
}

// shellWord returns an id as one word of a command that an operator may paste. Clients choose ids, so a shell must expand nothing.
func shellWord(id string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./:@"
	if strings.Trim(id, plain) == "" {
		return id
	}
	return "'" + strings.ReplaceAll(id, "'", `'\''`) + "'"
}

// ask asks about the starts of a round. No error is the outcome of a start, not even an answer.
// Only a simulation heeds hold.
func (c *callee) ask(ctx context.Context, r *round, hold time.Duration) (crossing.Report, error) {
	question := client.Request{Operation: crossing.Await, Kind: r.Workflow, Body: encode(&r.Question).Body, Wait: !r.Looks}
	if c.conn == nil {
		question.Delay = hold
	} else {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, questionTime)
		defer cancel()
	}

	reply, err := c.invoke(ctx, question)
	if err != nil {
		return crossing.Report{}, err
	}
	report, err := decode[crossing.Report](reply.Body)
	report.Starts = fitting(r.Workflow, report.Starts)
	return report, err
}

// fitting returns the first ends that fit into one record. The next round gets the others again.
func fitting(kind string, ends []crossing.End) []crossing.End {
	room := resultBytesMax
	for n := range ends {
		end := &ends[n]
		size := len(encode(end).Body)
		if size > resultBytesMax {
			failure := tooLarge(msg.Ref{Kind: kind, Key: end.ID}, failureOf(end), size, resultBytesMax)
			end.Status = crossing.Failed
			end.Result = nil
			end.Error = &answer.Error{Code: failure.Code, Class: new(uint8(failure.Class)), Message: failure.Message}
			size = len(encode(end).Body)
		}

		room -= size
		if room < 0 {
			return ends[:n]
		}
	}
	return ends
}

package translate_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
)

var awaitedStart = client.Request{Operation: client.Start, Kind: "transfer", Key: "7", Wait: true}

func TestStartThatWaitsUntilItsDeadlineNeverLooksUnsent(t *testing.T) {
	running := msg.Reply{Found: true, Workflow: &msg.Workflow{Status: msg.WorkflowRunning}}
	for name, c := range map[string]struct {
		described, submitted msg.Reply
		want                 string
	}{
		"its run has begun":         {running, running, `"status":"running"`},
		"the run has another input": {running, msg.Reply{Err: msg.Errorf(msg.CodeConflict, "another input")}, "another input"},
		"there is no run":           {msg.Reply{Err: msg.NotFound("no run")}, running, "may still be processed"},
	} {
		synctest.Test(t, func(t *testing.T) {
			door := openIngress(&partitions{answer: func(_ msg.Partition, command msg.Command) (msg.Reply, bool) {
				if command.Request.Operation == msg.OperationSubmit {
					return c.submitted, true
				}
				return c.described, !command.Request.Wait
			}})
			start := translate.Parsed{Request: awaitedStart, WaitMax: time.Minute}
			start.Deadline = time.Now().Add(time.Second)
			result, err := translate.Exchange(t.Context(), door, &start, time.Now)
			got := string(result.Body)
			if err != nil {
				got = err.Message
			}
			if !strings.Contains(got, c.want) {
				t.Errorf("%s: got %s, want %s", name, got, c.want)
			}
		})
	}
}

func TestStartWhoseCallerStopsWaitingHasAnUnknownResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		conn := translate.NewConn(openIngress(never()))
		for _, isSent := range []bool{true, false} {
			_, err := conn.Invoke(ctx, awaitedStart)
			if failed := failureOf(t, err); failed.Unknown != isSent || strings.Contains(failed.Message, "may still") != isSent {
				t.Errorf("got %v with unknown=%v, want %v", err, failed.Unknown, isSent)
			}
		}
	})
}

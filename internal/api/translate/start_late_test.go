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
	synctest.Test(t, func(t *testing.T) {
		start := translate.Parsed{Request: awaitedStart, WaitMax: time.Minute}
		start.Deadline = time.Now().Add(time.Second)
		_, err := translate.Exchange(t.Context(), openIngress(never()), &start, time.Now)
		if err == nil || err.Code != msg.CodeDeadlineExceeded || !strings.Contains(err.Message, "may still be processed") {
			t.Errorf("got %v, want a passed deadline with an unknown result", err)
		}
	})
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

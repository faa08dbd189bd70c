//go:build integration

package embedding

import (
	"context"
	"encoding/json"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/server"
)

var errClosed = errors.New("the bank is closed")

const thisFile = `\S*failure_test.go:\d+`

func failsAloud(attempts int) holdfast.Part {
	return work.Handle(func(ctx context.Context, _ string) (string, error) {
		holdfast.LogFrom(ctx).Info("dialling", "try", holdfast.AttemptFrom(ctx).Number)
		return "", errClosed
	}, holdfast.Retry{Attempts: attempts})
}

// panicsAtError binds a run whose panic comes from a library.
func panicsAtError() *holdfast.WorkflowBinding[string] {
	return job.Handle(func(ctx flow, in string) (string, error) {
		receipt, _ := work.Call(ctx, in)
		return strings.Repeat("-", len(receipt)-1), nil
	})
}

func TestMountedPageExplainsAFailure(t *testing.T) {
	panics := func(_ context.Context, in string) (string, error) { return in[1:], nil }
	for name, test := range map[string]struct {
		app  *holdfast.App
		want []string
	}{
		"a parked run": {appOf(panicsAtError(), failsAloud(3)),
			[]string{"negative Repeat count, at " + thisFile, "not yet processed the outcome of step 1", "the bank is closed", "<pre>level=INFO msg=dialling try=3\n</pre>", "<td>2</td>"}},
		"a failed run":         {appOf(panicsAtError().PanicFails(), failsAloud(1)), []string{"panic at " + thisFile}},
		"a failing activity":   {appOf(callsWork, failsAloud(0)), []string{"the bank is closed", "msg=dialling"}},
		"a panicking activity": {appOf(callsWork, work.Handle(panics)), []string{"<pre>panic at " + thisFile}},
		"a panicking step":     {appOf(callsWork, work.Handle(panics, holdfast.Local())), []string{"<pre>panic at " + thisFile}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *rig) {
				must(job.Submit(r.start(test.app).c, "1", ""))
				time.Sleep(time.Second)
				matches(t, r.send("GET /ui/workflows/job/1", ""), test.want...)
				for _, private := range []string{"the bank is closed", "dialling", "failure_test.go"} {
					lacks(t, r.send("GET /v1/workflows/job/1", ""), private)
				}
				lacks(t, r.log.String(), "console=off")
			})
		})
	}
}

func TestTimedOutAttemptKeepsItsLastLinesUntilItsErasure(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		app := appOf(callsWork, work.Handle(func(ctx context.Context, _ string) (string, error) {
			for n := range 1000 {
				holdfast.LogFrom(ctx).Info("line", "n", n)
			}
			holdfast.LogFrom(ctx).Debug("too fine")
			holdfast.LogFrom(ctx).Warn(strings.Repeat("é", 5000))
			<-ctx.Done()
			return "", ctx.Err()
		}, failsFast, holdfast.Timeout(time.Second)))
		is(t, errorOf(job.Call(r.start(app).c, "1", "", tenant("acme"))), holdfast.ErrDeadline)
		r.stop()
		r.start(app)
		var page struct{ Steps []struct{ Log string } }
		is(t, json.Unmarshal([]byte(r.send("GET /v1/workflows/job/1/steps", "")[len("200 "):]), &page), nil)
		matches(t, page.Steps[0].Log, `^level=INFO`, `n=999\nlevel=WARN msg=é+… \(\d+ bytes\)\n$`)
		if size := len(page.Steps[0].Log); size < 4000 || size > 4096 {
			t.Errorf("got %d bytes of lines, want nearly 4 KiB", size)
		}
		must(r.Client().Conn().Invoke(r.c, client.Request{Operation: client.Erase, Kind: "job", Key: "1"}))
		lacks(t, r.send("GET /v1/workflows/job/1/steps", ""), "n=999")
		lacks(t, r.send("GET /v1/workflows/job/1/steps", ""), "acme")
	})
}

func TestWatcherWithoutHistoriesGetsNoExplanation(t *testing.T) {
	tokens := filepath.Join(t.TempDir(), "tokens")
	token, _ := command(t, "token add starter --role call --handler job/run --tokens "+tokens)
	for _, app := range []*holdfast.App{appOf(callsWork, failsAloud(0)), appOf(panicsAtError(), failsAloud(2)), appOf(panicsAtError().PanicFails(), failsAloud(1))} {
		inBubble(t, func(t *testing.T, r *rig) {
			r.start(app, func(c *server.Config) { c.Access.Tokens = tokens })
			must(job.Submit(r.c, "1", "", tenant("acme")))
			time.Sleep(time.Second)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			got := send(ctx, r.Handler(), "GET /v1/workflows/job/1?watch&wait=1ms", "", "Authorization", "Bearer "+token)
			matches(t, got, `(?s)^200 .*"status"`)
			for _, private := range []string{"the bank is closed", "dialling", "failure_test.go", "acme"} {
				lacks(t, got, private)
			}
		})
	}
}

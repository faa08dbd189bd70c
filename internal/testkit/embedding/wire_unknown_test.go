//go:build integration

package embedding

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: with AtMostOnce, an effect that may have happened is not reported as a known failure. Method: a wire ends as its
// input says, in a server and on a worker. Its run reports the error after a restart of the server.

var errDeclined = holdfast.NewError("declined", holdfast.Conflict)

func endAsTold(_ context.Context, in string) (string, error) {
	switch in {
	case "client timeout", "reworded timeout":
		return "", callSilentBank()
	case "connection timeout":
		conn, _ := net.Pipe()
		defer conn.Close()
		return "", errors.Join(conn.SetDeadline(time.Now()), errorOf(conn.Read(make([]byte, 1))))
	case "declared timeout":
		return "", errDeclined.Withf("no login: %w", context.DeadlineExceeded)
	case "error", "reworded error":
		return "", errors.New("the bank is closed")
	case "system timeout":
		return "", errors.Join(syscall.ECONNREFUSED, &net.OpError{Op: "read", Err: fmt.Errorf("wire: %w", syscall.ETIMEDOUT)})
	case "latin-1":
		return "M\xfcller", nil
	case "large result":
		return strings.Repeat("x", 9<<20), nil
	case "large error":
		return "", holdfast.ErrOutcomeUnknown.Withf("%s", strings.Repeat("x", 9<<20))
	case "recovered panic":
		panic("in the bank's library")
	}
	return "sent", nil
}

func callSilentBank() error {
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	defer silent.Close()

	response, err := (&http.Client{Timeout: 10 * time.Millisecond}).Get(silent.URL)
	if err != nil {
		return err
	}
	return response.Body.Close()
}

func interceptAsTold(ctx context.Context, info holdfast.InvocationInfo, next func(context.Context) error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("recovered: %v", p)
		}
	}()
	if info.Target.Key == "timeout before the function" {
		return context.DeadlineExceeded
	}

	err = next(ctx)
	if strings.HasPrefix(info.Target.Key, "reworded") {
		return errors.New("see the audit log")
	}
	return err
}

// startWorker runs a worker of the pool "p" in this process, until stop is called.
func (r *rig) startWorker(app *holdfast.App) (stop func()) {
	ctx, cancel := context.WithCancel(r.t.Context())
	config := server.WorkConfig{App: app, Pool: "p", Server: r.Addr(), Logger: slog.New(slog.NewTextHandler(&r.log, nil))}
	ended := make(chan error, 1)
	go func() { ended <- server.Work(ctx, config) }()
	return func() {
		cancel()
		is(r.t, <-ended, nil)
	}
}

// outcomeApp has a workflow that calls the wire, and describes its outcome when it is asked.
func outcomeApp(options ...holdfast.ActivityOption) *holdfast.App {
	return appOf(work.Handle(endAsTold, options...), holdfast.Intercept(interceptAsTold), job.Handle(func(ctx flow, in string) (string, error) {
		if in == "refused input" {
			in = "\xfc"
		}
		receipt, err := work.Call(ctx, in)
		outcome := codeOf(receipt, err)
		if errors.Is(err, holdfast.ErrOutcomeUnknown) {
			outcome += ", unknown"
		}
		return "", replyForEver(ctx, outcome)
	}))
}

func replyForEver(ctx flow, reply string) error {
	for {
		request, err := ask.Receive(ctx).Await(ctx)
		if err != nil {
			return err
		}
		request.Reply(ctx, reply, nil)
	}
}

func TestWireThatMayHaveGoneOutMatchesOutcomeUnknown(t *testing.T) {
	outcomes := map[string]string{
		"error":              "failed, unknown",
		"reworded error":     "failed, unknown",
		"client timeout":     "failed, unknown",
		"connection timeout": "failed, unknown",
		"system timeout":     "failed, unknown",
		"latin-1":            "failed, unknown",
		"large result":       "payload_too_large, unknown",
		"large error":        "payload_too_large, unknown",
		"recovered panic":    "failed, unknown",
		"reworded timeout":   "failed, unknown",
		"reworded success":   "failed, unknown",

		"success":                     "sent",
		"declared timeout":            "declined",
		"refused input":               "invalid_argument",
		"timeout before the function": "failed",
	}
	pool := holdfast.Pool("p")
	for name, c := range map[string]struct {
		app     *holdfast.App
		unknown int
	}{
		"server":            {outcomeApp(holdfast.AtMostOnce()), 11},
		"worker":            {outcomeApp(holdfast.AtMostOnce(), pool), 11},
		"ordinary activity": {outcomeApp(holdfast.Retry{Attempts: 1}, pool), 0},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t).start(c.app, onLoopback)
			stopWorker := func() {}
			if name != "server" {
				stopWorker = r.startWorker(outcomeApp(pool)) // Only the server's code needs the option.
			}
			check := func() {
				for in, want := range outcomes {
					if c.unknown == 0 {
						want = strings.TrimSuffix(want, ", unknown")
					}
					must(job.Submit(r.c, in, in))
					equal(t, in+": "+must(ask.Call(r.c, in, "")), in+": "+want)
				}
			}

			check()
			counted := regexp.MustCompile(fmt.Sprintf(`(?m)^holdfast_unknown_outcomes_total\S* %d$`, c.unknown))
			livetest.Eventually(t, counted.String(), func() bool { return counted.MatchString(r.send("GET /metrics", "")) })

			stopWorker()
			r.stop()
			r.start(c.app, onLoopback)
			check()
		})
	}
}

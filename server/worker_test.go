package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: workers work over real connections, in all three modes of a server. Leases and faults are tested
// in package pools and in the simulated worlds. Method: activities that run until the test lets them end.

var (
	printJob  = holdfast.NewWorkflow[string, string]("job")
	printPage = holdfast.NewActivity[string, string]("page")
	bindBook  = holdfast.NewWorkflow[string, string]("book") // its runs stay in the queue "binders"
)

// press is an application whose activity runs in the pool "printers".
type press struct {
	t       *testing.T
	release chan struct{} // closed: pages that begin with "slow" end

	mu     sync.Mutex
	events []string
}

func newPress(t *testing.T) *press { return &press{t: t, release: make(chan struct{})} }

func (p *press) note(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.events = append(p.events, fmt.Sprintf(format, args...))
}

func (p *press) count(prefix string) (n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(slices.DeleteFunc(slices.Clone(p.events), func(e string) bool { return !strings.HasPrefix(e, prefix) }))
}

func (p *press) await(prefix string, n int) {
	p.t.Helper()
	livetest.Eventually(p.t, prefix, func() bool { return p.count(prefix) >= n })
}

// app returns the application for a process with a name.
func (p *press) app(name, process string) *holdfast.App {
	page := func(ctx context.Context, text string) (string, error) {
		from, _ := holdfast.HeartbeatDetail[string](ctx)
		if err := holdfast.Heartbeat(ctx, process); err != nil {
			return "", err
		}
		p.note("begin %s", text)
		if strings.HasPrefix(text, "slow") {
			select {
			case <-p.release:
			case <-ctx.Done():
				p.note("cancelled %s", text)
				return "", ctx.Err()
			}
		}
		if text == "negative" {
			_, err := add.Call(holdfast.ClientFrom(ctx), text, -1)
			return fmt.Sprint(err), nil
		}
		n, err := add.Call(holdfast.ClientFrom(ctx), text, 1)
		if text == "terminate" {
			return fmt.Sprint(printJob.Terminate(holdfast.ClientFrom(ctx), text)), nil
		}
		return fmt.Sprintf("%s %d, attempt %d%s", process, n, holdfast.AttemptFrom(ctx).Number, from), err
	}
	binders := holdfast.NewQueue("binders")
	return holdfast.NewApp(name, printPage.Handle(page, holdfast.Pool("printers")),
		printJob.Handle(func(ctx *holdfast.WorkflowContext, text string) (string, error) { return printPage.Call(ctx, text) }),
		binders.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1}}),
		bindBook.InQueue(binders, func(key string) holdfast.Ticket { return holdfast.Ticket{Key: key} }),
		bindBook.Handle(func(ctx *holdfast.WorkflowContext, _ string) (string, error) { return "", ctx.Sleep(time.Hour) }),
		add.Handle(func(ctx *holdfast.UpdateContext[tally], n int64) (int64, error) {
			if n < 0 {
				return 0, errors.New("the password is wrong")
			}
			ctx.State.N += n
			return ctx.State.N, nil
		}),
		get.Handle(holdfast.NoInput(func(ctx *holdfast.ReadContext[tally]) (int64, error) { return ctx.State.N, nil })))
}

func (p *press) serve(c Config, prepare ...func(*Server)) *runningServer {
	c.App = p.app("press", "server")
	s := startServer(p.t, c, prepare...).waitReady()
	p.t.Cleanup(func() { s.ended <- s.end() })
	return s
}

// work starts a worker. Stop drains it, and returns the result of Work.
func (p *press) work(name string, c WorkConfig) (stop func() error) {
	c.App, c.Pool, c.Logger = p.app("press", name), "printers", slog.New(slog.DiscardHandler)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- Work(ctx, c) }()
	stop = sync.OnceValue(func() error { cancel(); return <-ended })
	p.t.Cleanup(func() { _ = stop() })
	return stop
}

func (p *press) client(s *runningServer) *holdfast.ClientContext {
	ctx, cancel := context.WithTimeout(p.t.Context(), 2*time.Minute)
	p.t.Cleanup(cancel)
	return s.Client().With(ctx)
}

func (p *press) submit(s *runningServer, texts ...string) {
	p.t.Helper()
	for _, text := range texts {
		if _, err := printJob.Submit(p.client(s), text, text); err != nil {
			p.t.Fatal(err)
		}
	}
}

func (p *press) expect(s *runningServer, text, want string) {
	p.t.Helper()
	if got, err := printJob.Call(p.client(s), text, text); !regexp.MustCompile("^" + want + "$").MatchString(got) {
		p.t.Errorf("%s: got %q, %v, want %s", text, got, err, want)
	}
}

// awaitPool waits until GET /v1/pools has a text.
func awaitPool(s *runningServer, text string) {
	s.t.Helper()
	livetest.Eventually(s.t, text, func() bool {
		_, got := s.ask("GET", "/v1/pools", "")
		return strings.Contains(got, text)
	})
}

func TestAttemptsWaitVisiblyUntilAWorkerComes(t *testing.T) {
	p := newPress(t)
	s := p.serve(memoryConfig(t))
	p.submit(s, "a")
	awaitPool(s, `{"name":"printers","activities":["page"],"unserved":["page"],"in_server":false,"slots":0,"running":0,"waiting":1,"workers":[],"oldest":"`)
	if status, err := printJob.Status(p.client(s), "a"); err != nil || status.Pending[0].State != "no_worker" || status.Pending[0].Reason != "printers" {
		t.Errorf("got %+v, %v, want a step without a worker", status, err)
	}
	if _, metrics := s.ask("GET", "/metrics", ""); !strings.Contains(metrics, `holdfast_pool_demand{pool="printers"} 1`) {
		t.Error("the metrics lack the demand")
	}
	p.work("w1", WorkConfig{Server: s.Addr(), Slots: 3})
	p.expect(s, "a", "w1 1, attempt 1")
	awaitPool(s, `"in_server":false,"slots":3,"running":0,"waiting":0,"workers":[{`)
	p.submit(s, "slow")
	p.await("begin slow", 1)
	if err := printJob.Terminate(p.client(s), "slow"); err != nil {
		t.Fatal(err)
	}
	p.await("cancelled slow", 1)
}

func TestWorkerNeedsItsRoleAndHasTheRightsOfCall(t *testing.T) {
	p, site, config := newPress(t), accesstest.NewSite(t), memoryConfig(t)
	config.Access = Access(site.Config)
	s := p.serve(config)
	as := func(app string, role access.Role) WorkConfig {
		token := site.Token(app+string(role), role)
		return WorkConfig{App: p.app(app, "w"), Pool: "printers", Server: s.Addr(), TLS: site.ClientTLS(), Logger: s.config.Logger,
			Token: func(context.Context) (string, error) { return token, nil }}
	}
	for want, c := range map[string]WorkConfig{
		"needs the role worker": as("press", access.Call),
		`the server runs the application press, and this worker "other"`: as("other", access.Worker),
	} {
		if err := Work(p.client(s), c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	p.work("w1", as("press", access.Worker))
	p.expect(s, "a", "w1 1, attempt 1")
	p.expect(s, "terminate", ".*needs the role operate.*")
}

func TestWorkerGetsTheTextOfAFailureOnlyWithVerboseErrors(t *testing.T) {
	for verbose, want := range map[*bool]string{nil: "log with error_id [0-9a-f]+", new(true): "the password is wrong"} {
		p, config, log := newPress(t), memoryConfig(t), new(livetest.Buffer)
		config.VerboseErrors, config.Logger = verbose, slog.New(slog.NewTextHandler(log, nil))
		s := p.serve(config)
		p.work("w1", WorkConfig{Server: s.Addr()})
		p.expect(s, "negative", "[^:]*: [^:]*"+want)
		if concealed := regexp.MustCompile("error_id=.*the password is wrong").MatchString(log.String()); concealed != (verbose == nil) {
			t.Errorf("%s: got the log %s", want, log)
		}
	}
}

func TestRestartOfTheServerRepeatsNoAttempt(t *testing.T) {
	p, config := newPress(t), Config{DataDir: t.TempDir(), Partitions: 2, WorkerLease: time.Minute}
	s := p.serve(config)
	address := s.Addr()
	p.work("w1", WorkConfig{Server: address, ShutdownTimeout: time.Millisecond})
	p.submit(s, "slow")
	p.await("begin slow", 1)
	s.ended <- s.end()
	s = p.serve(config, func(s *Server) { s.config.Listen = address })
	close(p.release)
	if p.expect(s, "slow", "w1 1, attempt 1"); p.count("begin") != 1 {
		t.Errorf("got %q, want one attempt", p.events)
	}
}

func TestDrainingWorkerFinishesOrHandsOverItsAttempts(t *testing.T) {
	p := newPress(t)
	s := p.serve(memoryConfig(t))
	hasty := p.work("w1", WorkConfig{Server: s.Addr(), ShutdownTimeout: time.Millisecond})
	p.submit(s, "slow")
	p.await("begin slow", 1)
	if err := hasty(); err != nil || p.count("cancelled") != 1 {
		t.Fatalf("got %v and %q, want a cancelled attempt", err, p.events)
	}
	patient, stopped := p.work("w2", WorkConfig{Server: s.Addr()}), make(chan error)
	p.await("begin slow", 2)
	go func() { stopped <- patient() }()
	awaitPool(s, answer.StateDraining)
	p.submit(s, "late")
	close(p.release)
	if err := <-stopped; err != nil || p.count("begin late") != 0 {
		t.Errorf("got %v and %q, want no new attempt", err, p.events)
	}
	p.expect(s, "slow", "w2 1, attempt 1w1") // with the heartbeat of the first worker
}

func TestServerRunsAPoolItself(t *testing.T) {
	p, config := newPress(t), memoryConfig(t)
	config.Pools = []string{"printers"}
	s := p.serve(config)
	p.submit(s, "slow")
	awaitPool(s, `"in_server":true,"slots":0,"running":1`)
	close(p.release)
	p.expect(s, "slow", "server 1, attempt 1")
	err := Work(p.client(s), WorkConfig{App: p.app("press", "w"), Pool: "printers", Server: s.Addr(), Logger: s.config.Logger})
	if err == nil || !strings.Contains(err.Error(), "start it without --pool printers") {
		t.Errorf("got %v, want a refused worker", err)
	}
}

func TestCommandWorkRefusesBadInput(t *testing.T) {
	for line, want := range map[string]string{
		"work":                                   "the application has the pools printers",
		"work --pool printer":                    `is "printer": the application has the pools printers`,
		"work --pool printers --slots 0":         "from 1 to 10000",
		"work --pool printers --slots 10001":     "from 1 to 10000",
		"work --pool printers --server ftp://a":  "host:port or a URL",
		"work --pool printers --tls-ca /nothing": "--tls-ca",
		"work printers":                          "is not a flag",
		"serve --pool printer":                   "the application has the pools printers",
		"serve --worker-lease 1ms":               "from 1s to 1h",
	} {
		var stderr bytes.Buffer
		code := run(t.Context(), newPress(t).app("press", ""), strings.Fields("press "+line), &stderr, &stderr)
		if code != 2 || !strings.Contains(stderr.String(), want) {
			t.Errorf("%s: got %d %q, want 2 and %q", line, code, &stderr, want)
		}
	}
	local := holdfast.NewApp("a", printPage.Handle(func(context.Context, string) (string, error) { return "", nil }, holdfast.Pool("p"), holdfast.Local()))
	if err := Work(t.Context(), WorkConfig{App: local, Pool: "p"}); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), "is Local and has the Pool p") {
		t.Errorf("got %v, want a mistake", err)
	}
}

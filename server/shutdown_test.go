package server

import (
	"context"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: a shutdown under load answers all admitted requests, refuses later ones without
// effects, ends in time, and leaves almost no log to read for the next start. Method: a whole
// server with HTTP clients. One request stays in its handler, so that the test can check the
// server during the shutdown.

const loadClients = 16

// held is an application with a handler that returns when the test allows it.
type held struct{ entered, leave chan struct{} }

var (
	slowTallies = holdfast.NewEntity[tally]("slow")
	hold        = holdfast.NewUpdate[int64, int64](slowTallies, "hold")
)

func (h *held) app() *holdfast.App {
	return holdfast.NewApp("held", hold.Handle(func(ctx *holdfast.UpdateContext[tally], n int64) (int64, error) {
		close(h.entered)
		<-h.leave
		ctx.State.N += n
		return ctx.State.N, nil
	}), tallyApp())
}

// load repeats updates until one is refused. Each client has its own key.
type load struct {
	acknowledged [loadClients]int64
	begun        atomic.Int64 // number of answered calls
	refused      [loadClients]string
	clients      sync.WaitGroup
}

func (l *load) start(t *testing.T, address string) {
	for i := range loadClients {
		l.clients.Go(func() {
			for {
				status, body, err := send(t.Context(), "POST", "http://"+address+"/v1/entities/tally/client"+strconv.Itoa(i)+"/add", "1")
				if err == nil && status == 200 {
					l.acknowledged[i]++
					l.begun.Add(1)
					continue
				}
				if l.refused[i] = strconv.Itoa(status) + " " + body; err != nil {
					l.refused[i] = err.Error()
				}
				return
			}
		})
	}
}

func send(ctx context.Context, method, url, body string) (status int, answer string, err error) {
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	return response.StatusCode, strings.TrimSuffix(string(text), "\n"), err
}

const shuttingDown = `{"error":{"code":"unavailable","message":"the server is shutting down"}}`

func TestShutdownUnderLoadLosesNoAcknowledgedUpdate(t *testing.T) {
	dir, h := t.TempDir(), held{make(chan struct{}), make(chan struct{})}
	s := startServer(t, Config{App: h.app(), DataDir: dir, Partitions: 4}).waitReady()
	address := s.Addr()
	held := make(chan string, 1)
	go func() {
		status, body, err := send(t.Context(), "POST", "http://"+address+"/v1/entities/slow/a/hold", "7")
		held <- strings.TrimSpace(strconv.Itoa(status) + " " + body)
		if err != nil {
			t.Errorf("the request in progress: %v", err)
		}
	}()
	<-h.entered
	var l load
	l.start(t, address)
	livetest.Eventually(t, "clients are answered", func() bool { return l.begun.Load() > 20*loadClients })
	s.expect("GET", "/readyz", "", 200, "")

	s.stop()
	l.clients.Wait()
	for i, refused := range l.refused {
		if refused != "503 "+shuttingDown {
			t.Errorf("client %d ended with %s, want 503 %s", i, refused, shuttingDown)
		}
	}
	s.expect("GET", "/readyz", "", 503, shuttingDown)
	s.expect("GET", "/healthz", "", 200, "")
	s.expect("POST", "/v1/entities/tally/new/add", "1", 503, shuttingDown)
	s.expect("GET", "/v1/entities/slow/a", "", 503, shuttingDown)
	released := time.Now()
	close(h.leave)
	if got := <-held; got != "200 7" {
		t.Errorf("the request in progress: got %s, want 200 7", got)
	}
	if err := s.wait(); err != nil {
		t.Errorf("Run: %v", err)
	}
	if took := time.Since(released); took > 10*time.Second {
		t.Errorf("the shutdown took %v after the last request", took)
	}
	checkAfterShutdown(t, dir, &l)
}

// checkAfterShutdown starts the server again and compares its state.
func checkAfterShutdown(t *testing.T, dir string, l *load) {
	t.Helper()
	s := startServer(t, Config{App: (&held{}).app(), DataDir: dir}).waitReady()
	for i, want := range l.acknowledged {
		s.expect("POST", "/v1/entities/tally/client"+strconv.Itoa(i)+"/get", "", 200, strconv.FormatInt(want, 10))
	}
	if status, body := s.ask("GET", "/v1/entities/slow/a", ""); status != 200 || !strings.Contains(body, `"state":{"N":7}`) {
		t.Errorf("the state after the request in progress: got %d %s, want a state of 7", status, body)
	}
	s.expect("GET", "/v1/entities/tally/new", "", 404, "")
	// The shutdown has written a checkpoint of every partition. Only records from the time of
	// these checkpoints are left.
	if records := s.metric("holdfast_recovery_records"); records > 10 {
		t.Errorf("the next start read %v records of the log, want almost none of %d", records, l.begun.Load())
	}
	if err := s.end(); err != nil {
		t.Errorf("Run: %v", err)
	}
}

// metric returns the value of a metric without labels.
func (r *runningServer) metric(name string) float64 {
	r.t.Helper()
	_, text := r.ask("GET", "/metrics", "")
	_, rest, _ := strings.Cut(text, "\n"+name+" ")
	line, _, _ := strings.Cut(rest, "\n")
	value, err := strconv.ParseFloat(line, 64)
	if err != nil {
		r.t.Errorf("no metric %s: %v", name, err)
	}
	return value
}

func (r *runningServer) expectMetric(name string, want float64) {
	r.t.Helper()
	if got := r.metric(name); got != want {
		r.t.Errorf("%s is %v, want %v", name, got, want)
	}
}

func TestSIGTERMShutsDownWithExitCode0(t *testing.T) {
	child := childProcess(t, t.TempDir())
	log := &watchedBuffer{text: `"msg":"serving"`, seen: func() {
		if err := child.Process.Signal(syscall.SIGTERM); err != nil {
			t.Error(err)
		}
	}}
	child.Stderr = log
	if err := child.Run(); err != nil {
		t.Errorf("the process ended with %v, want exit code 0", err)
	}
	if text := log.String(); !strings.Contains(text, `"msg":"stopped"`) {
		t.Errorf("the log has no line about the end: %s", text)
	}
}

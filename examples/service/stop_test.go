//go:build integration

package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// asService makes the test's binary run the service.
const asService = "RUN_AS_SERVICE"

func TestMain(m *testing.M) {
	if os.Getenv(asService) != "" {
		go func() {
			_, _ = io.Copy(io.Discard, os.Stdin) // The input ends with the test, even if that is killed.
			os.Exit(1)
		}()
		main()
		return
	}
	m.Run()
}

// eventually waits for a condition, far longer than a busy machine needs.
func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for end := time.Now().Add(2 * time.Minute); !holds(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("stopped waiting for %s", what)
		}
	}
}

// process is one run of the service.
type process struct {
	command *exec.Cmd
	logFile string
	url     string
}

// logLine has the fields of the log that the test reads.
type logLine struct {
	Msg, URL, Route string
	Request         string `json:"request-id"`
}

func (p *process) log() string {
	text, _ := os.ReadFile(p.logFile) // A missing log has none of the expected lines.
	return string(text)
}

func (p *process) lines(message string) (found []logLine) {
	for text := range strings.Lines(p.log()) {
		var line logLine
		if json.Unmarshal([]byte(text), &line) == nil && line.Msg == message {
			found = append(found, line)
		}
	}
	return found
}

func start(t *testing.T, data string) *process {
	p := &process{command: exec.CommandContext(t.Context(), os.Args[0], "-listen", "127.0.0.1:0", "-data", data)}
	p.command.Env = append(os.Environ(), asService+"=1")
	p.logFile = filepath.Join(t.TempDir(), "log")
	log, err := os.Create(p.logFile)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	p.command.Stderr = log
	if _, err := p.command.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	if err := p.command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.command.Wait() }) // The end of the test's context kills it.
	eventually(t, "the address", func() bool { return len(p.lines("listening")) > 0 })
	p.url = p.lines("listening")[0].URL
	return p
}

func (p *process) stop(t *testing.T) {
	if err := p.command.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := p.command.Wait(); err != nil {
		t.Fatalf("got %v, want a clean stop:\n%s", err, p.log())
	}
}

// send returns the body of the response, or "" if there is none.
func (p *process) send(method, path, id string) string {
	request, _ := http.NewRequest(method, p.url+path, strings.NewReader(`{"item":"tea","cents":500}`)) // the URL is valid
	request.Close = true
	request.Header.Set("X-Tenant", "acme")
	request.Header.Set("X-Request-Id", id)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return ""
	}
	defer func() { _ = response.Body.Close() }()
	body, _ := io.ReadAll(response.Body) // a part of it matches no expected text
	return strings.TrimSpace(string(body))
}

// stopUnderLoad returns the orders that the service has accepted.
func (p *process) stopUnderLoad(t *testing.T, round int) (accepted []string) {
	var placed sync.Map
	var count atomic.Int64
	var clients sync.WaitGroup
	for range 4 {
		clients.Go(func() {
			for {
				id := fmt.Sprint(round, "-", count.Add(1))
				if p.send(http.MethodPost, "/orders/"+id, id) != "placed" {
					return
				}
				placed.Store(id, true)
			}
		})
	}
	eventually(t, "the load", func() bool { return count.Load() > 20 })
	p.stop(t)
	clients.Wait()
	for _, line := range p.lines("request") {
		if line.Route != "POST /orders/{id}" {
			continue
		}
		accepted = append(accepted, line.Request)
		if _, ok := placed.Load(line.Request); !ok {
			t.Errorf("request %s was accepted, and has not got its response", line.Request)
		}
	}
	return accepted
}

// Goal: a deployment is invisible. Method: ten stops under load. Then each order must complete, after a single attempt
// of its charge, which has the ID of its request.
func TestStopsUnderLoadLoseNoResponseAndFailNoOrder(t *testing.T) {
	data := t.TempDir()
	var accepted []string
	var charges []logLine
	for round := range 10 {
		p := start(t, data)
		accepted = append(accepted, p.stopUnderLoad(t, round)...)
		charges = append(charges, p.lines("charging")...)
	}
	p := start(t, data)
	if got := p.send(http.MethodPost, "/orders/unknown/confirm", ""); !strings.HasPrefix(got, "404") {
		t.Errorf("confirm an unknown order: got %q, want 404", got)
	}
	for _, id := range accepted {
		if got := p.send(http.MethodPost, "/orders/"+id+"/confirm", ""); got != "confirmed" {
			t.Fatalf("confirm order %s: got %q", id, got)
		}
	}
	for _, id := range accepted {
		eventually(t, "order "+id, func() bool { return p.send(http.MethodGet, "/orders/"+id, "") == "completed" })
	}
	if page := p.send(http.MethodGet, "/holdfast/ui/workflows/order/acme:0-1", ""); !strings.Contains(page, "<dt>request-id</dt><dd><code>0-1<") {
		t.Errorf("the console does not show the request's ID: %s", page)
	}
	p.stop(t)
	attempts := map[string]int{}
	for _, line := range append(charges, p.lines("charging")...) {
		attempts[line.Request]++
	}
	for _, id := range accepted {
		if attempts[id] != 1 {
			t.Errorf("order %s: got %d attempts to charge, want 1", id, attempts[id])
		}
	}
	t.Logf("%d orders", len(accepted))
}

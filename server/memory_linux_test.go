//go:build integration

package server

import (
	"context"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: a server whose state exceeds its memory starts again under the same limit, and loses
// nothing. Method: a child process with a resource limit, at which the kernel denies it memory. With -v
// the test prints the peaks.

var (
	fillLimit = flag.Int("fill-limit", 96, "MiB of memory for TestStateLargerThanMemorySurvivesKillsUnderTheSameLimit")
	fillValue = flag.Int("fill-value", 20_000, "bytes of its entities")
)

const limitedVariable = "HOLDFAST_TEST_LIMITED" // data directory of the child

type sheet struct{ Text string }

var (
	sheets     = holdfast.NewEntity[sheet]("sheet")
	writeSheet = holdfast.NewUpdate[string, holdfast.Void](sheets, "write")
	shredSheet = holdfast.NewUpdate[holdfast.Void, holdfast.Void](sheets, "shred")
	readSheet  = holdfast.NewRead[holdfast.Void, string](sheets, "read")
)

// limitAboveStart returns a limit with some MiB more than the process has at its start.
func limitAboveStart(mebibytes int) (bytes uint64) {
	var started, threads sync.WaitGroup
	started.Add(16)
	for range 16 { // with cgo, a later thread would take 8 MiB of the small limit
		threads.Go(func() {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			started.Done()
			started.Wait()
		})
	}
	threads.Wait()
	return uint64(statusKiB("self", "VmData")<<10 + mebibytes<<20)
}

// serveLimited serves sheets with fillLimit more memory than the process has at its start.
func serveLimited(dir string) error {
	bytes := limitAboveStart(*fillLimit)
	if err := syscall.Setrlimit(syscall.RLIMIT_DATA, &syscall.Rlimit{Cur: bytes, Max: bytes}); err != nil {
		return err
	}
	type update = holdfast.UpdateContext[sheet]
	app := holdfast.NewApp("sheets",
		writeSheet.Handle(func(ctx *update, text string) (holdfast.Void, error) {
			ctx.State.Text = text
			return holdfast.None, nil
		}),
		shredSheet.Handle(func(ctx *update, _ holdfast.Void) (holdfast.Void, error) {
			ctx.Delete()
			return holdfast.None, nil
		}),
		readSheet.Handle(holdfast.NoInput(func(ctx *holdfast.ReadContext[sheet]) (string, error) { return ctx.State.Text, nil })))
	line := CommandLine{LogFormat: "json", Config: Config{DataDir: dir, Listen: "127.0.0.1:0"}}
	return line.Serve(context.Background(), app, os.Stderr)
}

// statusKiB returns a figure of a process, or 0.
func statusKiB(process, name string) (n int) {
	text, _ := os.ReadFile("/proc/" + process + "/status")
	if found := regexp.MustCompile(name + `:\s*(\d+)`).FindSubmatch(text); found != nil {
		n, _ = strconv.Atoi(string(found[1]))
	}
	return n
}

// limitedServer is one child after the other.
type limitedServer struct {
	*child.Server
	t      *testing.T
	dir    string
	log    child.Log
	client http.Client
}

// restart kills the child, if there is one, and starts another.
func (s *limitedServer) restart() {
	s.t.Helper()
	if s.Server != nil {
		s.Kill()
	}
	var err error
	s.Server, err = child.Start(child.Config{Line: s.noteFatal, Log: &s.log, Environment: []string{limitedVariable + "=" + s.dir, "GOMAXPROCS=2", "GOMEMLIMIT=", "GOGC="},
		Command: []string{os.Args[0], "-test.run=^" + s.t.Name() + "$", fmt.Sprint("-fill-limit=", *fillLimit)}})
	if err == nil {
		err = s.Wait(s.t.Context())
	}
	if err != nil {
		s.t.Fatal(err)
	}
}

// noteFatal prints the cause of a crash, which the stacks of the goroutines push out of the log.
func (s *limitedServer) noteFatal(line string) {
	if strings.HasPrefix(line, "fatal error") || strings.HasPrefix(line, "panic") || strings.HasPrefix(line, "runtime: ") {
		s.t.Log(line)
	}
}

// ask returns the status and the body of a response, or 0 and the error.
func (s *limitedServer) ask(method, path, body string) (status int, answer string) {
	request, err := http.NewRequestWithContext(s.t.Context(), method, "http://"+s.Address()+path, strings.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	response, err := s.client.Do(request)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err.Error()
	}
	return response.StatusCode, strings.TrimSpace(string(text))
}

// limitedCallers is the number of requests at a time.
const limitedCallers = 8

// each calls a function with numbers from the first one on, until it has returned false for each
// caller.
func (s *limitedServer) each(first int, do func(n int) bool) (end int) {
	var next atomic.Int64
	var callers sync.WaitGroup
	for range limitedCallers {
		callers.Go(func() {
			for !s.t.Failed() && do(first+int(next.Add(1))-1) {
			}
		})
	}
	if callers.Wait(); s.t.Failed() {
		s.t.FailNow()
	}
	return first + int(next.Load())
}

func sheetPath(n int) string { return fmt.Sprint("/v1/entities/sheet/", n) }

func sheetText(n int) string { return fmt.Sprintf(`"%d%s"`, n, strings.Repeat("x", *fillValue)) }

// fill writes as many bytes as the child has memory, from a number on. It repeats a write that a shortage refuses.
func (s *limitedServer) fill(first int, stored *sync.Map) (end int) {
	last := first + *fillLimit<<20 / *fillValue
	return s.each(first, func(n int) bool {
		status, answer := s.ask("POST", sheetPath(n)+"/write", sheetText(n))
		for deadline := time.Now().Add(time.Minute); status == 429 && time.Now().Before(deadline); {
			time.Sleep(10 * time.Millisecond)
			status, answer = s.ask("POST", sheetPath(n)+"/write", sheetText(n))
		}
		if status/100 != 2 {
			s.t.Errorf("write sheet %d: got %d %s, want success", n, status, answer)
		}
		stored.Store(n, true)
		return n < last
	})
}

// check reads all sheets below a number.
func (s *limitedServer) check(end int, stored *sync.Map) {
	s.each(0, func(n int) bool {
		want := `""`
		if _, found := stored.Load(n); found {
			want = sheetText(n)
		}
		if status, got := s.ask("POST", sheetPath(n)+"/read", ""); status != 200 || got != want {
			s.t.Errorf("read sheet %d: got %d %.80s, want %.80s", n, status, got, want)
		}
		return n < end
	})
}

// metric returns the value of a metric.
func (s *limitedServer) metric(name string) (value float64) {
	s.t.Helper()
	status, text := s.ask("GET", "/metrics", "")
	_, rest, _ := strings.Cut(text, "\n"+name+" ")
	if _, err := fmt.Sscan(rest, &value); err != nil {
		s.t.Fatalf("%s: got %d %.200s: %v", name, status, text, err)
	}
	return value
}

// note prints the memory of the child as a part of its limit.
func (s *limitedServer) note(when string) {
	s.t.Helper()
	limit := s.metric("holdfast_memory_limit_bytes")
	s.t.Logf("%s: %.0f entities, %.0f%% of %.0f MiB in use, at most %.0f%% mapped", when, s.metric("holdfast_entities"),
		100*s.metric("holdfast_memory_used_bytes")/limit, limit/(1<<20), 100*s.metric("go_memstats_sys_bytes")/limit)
}

func TestStateLargerThanMemorySurvivesKillsUnderTheSameLimit(t *testing.T) {
	if dir := os.Getenv(limitedVariable); dir != "" {
		os.Exit(exitCode(os.Stderr, "sheets", serveLimited(dir)))
	}
	fulltest.Slow(t, "fills the memory of a real process")
	if info, ok := debug.ReadBuildInfo(); ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Skip("the race detector takes several times the memory that Go's runtime counts")
	}
	s := &limitedServer{t: t, dir: t.TempDir(), client: http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: limitedCallers}}}
	t.Cleanup(func() {
		if s.Server != nil {
			s.Kill()
		}
		if s.client.CloseIdleConnections(); t.Failed() {
			t.Logf("log of the server:\n%s", &s.log)
		}
	})
	var stored sync.Map
	s.restart()
	s.note("empty")
	end := s.fill(0, &stored)
	s.note("full")
	s.restart()
	s.note("started again")
	end = s.fill(end, &stored)
	s.check(end, &stored)
	s.note("all read")

	s.each(0, func(n int) bool {
		method, path := "DELETE", sheetPath(n)
		if n%2 == 0 {
			method, path = "POST", path+"/shred"
		}
		if status, answer := s.ask(method, path, ""); status/100 != 2 {
			t.Errorf("%s %s: got %d %s, want success", method, path, status, answer)
		}
		stored.Delete(n)
		return n < end/2
	})
	s.note("half deleted")
	s.restart()
	s.note("started again")
	s.check(end, &stored)
}

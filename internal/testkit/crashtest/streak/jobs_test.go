//go:build integration && unix

package streak

// This file has an application whose jobs may crash their server, and a supervisor for it.

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// job is an activity that runs until the test releases it. It then returns, or crashes its process.
type job struct {
	ID         string
	Release    string // the file for which it waits
	Crashes    bool
	CrashAfter time.Duration
	Queued     bool // it needs the only permit of a queue
}

const crashCode = 7

var (
	work       = holdfast.NewActivity[job, holdfast.Void]("work")
	queuedWork = holdfast.NewActivity[job, holdfast.Void]("queued-work")
	oneAtATime = holdfast.NewQueue("one")
	jobs       = holdfast.NewWorkflow[job, holdfast.Void]("job")
)

func jobsApp() *holdfast.App {
	return holdfast.NewApp("jobs", work.Handle(runJob), queuedWork.Handle(runJob), queuedWork.InQueue(oneAtATime, nil),
		oneAtATime.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1}}),
		jobs.Handle(func(ctx *holdfast.WorkflowContext, j job) (holdfast.Void, error) {
			if j.Queued {
				return queuedWork.Call(ctx, j)
			}
			return work.Call(ctx, j)
		}))
}

func runJob(ctx context.Context, j job) (holdfast.Void, error) {
	slog.Info("job began", "id", j.ID)
	for {
		if _, err := os.Stat(j.Release); err == nil {
			break
		}
		if !retry.Sleep(ctx, 50*time.Millisecond) {
			return holdfast.None, ctx.Err()
		}
	}

	if j.Crashes {
		time.Sleep(j.CrashAfter)
		os.Exit(crashCode)
	}
	return holdfast.None, nil
}

// supervisor restarts each server that has crashed while the test waits for something.
type supervisor struct {
	*testing.T
	pause    string // of the next processes
	flags    [][]string
	urls     []string
	servers  []*child.Server
	releases string // a directory
	log      livetest.Buffer
	crashes  int
}

// The lines that the supervisor adds to the log, and those that tests look for.
const (
	crashLine   = "supervisor: a server has crashed"
	pauseLine   = "crash pause: earlier activities wait"
	suspectLine = `crashed the last processes waits","kind":"job","key":`
)

func newSupervisor(t *testing.T, mode, pause string) *supervisor {
	fulltest.Slow(t, "crashes real servers")
	t.Parallel()
	s := &supervisor{T: t, pause: pause, flags: modes[mode](t), releases: t.TempDir()}
	s.servers = make([]*child.Server, len(s.flags))
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(s.log.String())
		}
	})

	for n := range s.flags {
		address := livetest.FreeAddress(t)
		s.urls = append(s.urls, "http://"+address)
		s.flags[n] = append(s.flags[n], "--listen", address, "--log-format=json", "--partitions=2")
		s.start(n)
	}
	s.await("the server serves", func() bool { return s.get("/readyz") != "" })
	return s
}

func (s *supervisor) start(n int) {
	started, err := child.Start(child.Config{
		Command: launcher.Self(s.flags[n]...), Environment: []string{childVariable + "=jobs", "HOLDFAST_CRASH_PAUSE=" + s.pause},
		Log: new(child.Log), Line: s.note,
	})
	s.must(err)
	s.Cleanup(started.Kill)
	s.servers[n] = started
}

func (s *supervisor) note(line string) { _, _ = io.WriteString(&s.log, line+"\n") }

func (s *supervisor) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// await allows for a search that gives each of three suspects 70 s.
func (s *supervisor) await(what string, holds func() bool) {
	s.Helper()
	for end := time.Now().Add(6 * time.Minute); !holds(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			s.Fatalf("timeout after %d crashes: %s", s.crashes, what)
		}
		for n, server := range s.servers {
			if server.Running() {
				continue
			}
			if server.Code() != crashCode {
				s.Fatalf("server %d has ended with %v", n, server.Err())
			}
			s.crashes++
			s.note(crashLine)
			if len(s.servers) > 1 {
				// As under the kubelet, another replica takes over meanwhile, and begins its own count.
				time.Sleep(3 * time.Second)
			}
			s.start(n)
		}
	}
}

// get returns the body of a successful response, or "". It never retries, because the server may need a restart.
func (s *supervisor) get(path string) string {
	ctx, cancel := context.WithTimeout(s.Context(), 3*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.urls[0]+path, http.NoBody)
	s.must(err)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return ""
	}
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		return ""
	}
	return string(body)
}

func (s *supervisor) awaitText(path, text string) {
	s.Helper()
	s.await(path+" has "+text, func() bool { return strings.Contains(s.get(path), text) })
}

func (s *supervisor) awaitStatus(id, status string) {
	s.Helper()
	s.awaitText("/v1/workflows/job/"+id, `"status":"`+status+`"`)
}

// awaitPause waits until the overview shows a number of waiting attempts.
func (s *supervisor) awaitPause(attempts int) *answer.CrashPause {
	s.Helper()
	var o answer.Overview
	s.await("attempts wait in a pause", func() bool {
		o = answer.Overview{}
		return json.Unmarshal([]byte(s.get("/v1/overview")), &o) == nil && o.CrashPause != nil && o.CrashPause.Attempts == attempts
	})
	return o.CrashPause
}

func (s *supervisor) client() *holdfast.ClientContext {
	return holdfast.Dial(s.urls[0]).With(s.Context())
}

func (s *supervisor) count(text string) int { return strings.Count(s.log.String(), text) }

func (s *supervisor) begins(id string) int { return s.count(`"job began","id":"` + id + `"`) }

func (s *supervisor) submit(j job) {
	j.Release = filepath.Join(s.releases, j.ID)
	_, err := jobs.Submit(s.client(), j.ID, j)
	s.must(err)
}

// begin submits jobs, and waits until they run.
func (s *supervisor) begin(list ...job) {
	for _, j := range list {
		s.submit(j)
		s.await(j.ID+" begins", func() bool { return s.begins(j.ID) > 0 })
	}
}

func (s *supervisor) release(id string) {
	s.must(os.WriteFile(filepath.Join(s.releases, id), nil, 0o600))
}

// finish releases jobs, and waits for their runs to complete.
func (s *supervisor) finish(ids ...string) {
	s.Helper()
	for _, id := range ids {
		s.release(id)
	}
	for _, id := range ids {
		s.awaitStatus(id, "completed")
	}
}

// killDuring kills and restarts a single server several times, each time when some jobs have begun again.
func (s *supervisor) killDuring(times int, ids ...string) {
	for kills := range times {
		for _, id := range ids {
			s.await(id+" begins", func() bool { return s.begins(id) > kills })
		}
		s.servers[0].Kill()
		s.start(0)
	}
}

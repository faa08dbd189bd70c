//go:build integration

package server

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: large requests are served or refused with 429, the process lives, and a restart has all that it has
// acknowledged. Method: a child process under the limit of `ulimit -d`. With cgo, the memory of the store is
// outside Go's heap, so run these tests with CGO_ENABLED=1 too. With -v they print the peaks.

// hardLimit returns the bytes of `ulimit -d 524288`, which leave a server 430 MiB. The short form leaves it half as much,
// however much the program and its threads take.
func hardLimit() uint64 {
	if fulltest.Long() {
		return 512 << 20
	}
	return limitAboveStart(224)
}

// scaled returns a size or a number of requests in proportion to the hard limit.
func scaled(long int) int { return fulltest.Count(long/2, long) }

var (
	collecting   = holdfast.NewWorkflow[int, int]("collecting")
	collectText  = holdfast.NewSignal[string](collecting, "text")
	collectAsked = holdfast.NewRequest[string, int](collecting, "asked")
	collectTotal = holdfast.NewQuery[holdfast.Void, int](collecting, "total")
	measuring    = holdfast.NewWorkflow[string, int]("measuring")
	scales       = holdfast.NewEntity[int]("scale")
	weighText    = holdfast.NewUpdate[string, int](scales, "weigh")
	weighed      = holdfast.NewRead[holdfast.Void, int](scales, "weighed")
	keptNotes    = holdfast.NewEntity[keptNote]("note")
	keepNote     = holdfast.NewUpdate[string, int](keptNotes, "keep")
)

type keptNote struct {
	Length int
	Text   string
}

// collectTexts adds up the lengths of the texts that it receives, and never ends.
func collectTexts(ctx *holdfast.WorkflowContext, _ int) (total int, err error) {
	collectTotal.Answer(ctx, func(holdfast.Void) (int, error) { return total, nil })
	holdfast.Go(ctx, func(ctx *holdfast.WorkflowContext) (holdfast.Void, error) {
		for {
			asked, err := collectAsked.Receive(ctx).Await(ctx)
			if err != nil {
				return holdfast.None, err
			}
			total += len(asked.In)
			asked.Reply(ctx, total, nil)
		}
	})
	for {
		text, err := collectText.Receive(ctx).Await(ctx)
		if err != nil {
			return total, err
		}
		total += len(text)
	}
}

func serveUnderHardLimit(dir string) error {
	bytes := hardLimit()
	if err := syscall.Setrlimit(syscall.RLIMIT_DATA, &syscall.Rlimit{Cur: bytes, Max: bytes}); err != nil {
		return err
	}
	app := holdfast.NewApp("texts",
		collecting.Handle(collectTexts),
		measuring.Handle(func(_ *holdfast.WorkflowContext, text string) (int, error) { return len(text), nil }),
		weighText.Handle(func(ctx *holdfast.UpdateContext[int], text string) (int, error) {
			ctx.State += len(text)
			return ctx.State, nil
		}),
		keepNote.Handle(func(ctx *holdfast.UpdateContext[keptNote], text string) (int, error) {
			ctx.State = keptNote{len(text), text}
			return len(text), nil
		}),
		weighed.Handle(holdfast.NoInput(func(ctx *holdfast.ReadContext[int]) (int, error) { return ctx.State, nil })))
	line := CommandLine{LogFormat: "json", Config: Config{DataDir: dir, Listen: "127.0.0.1:0"}}
	return line.Serve(context.Background(), app, os.Stderr)
}

// startUnderHardLimit starts the child of a test. In that child it serves, and does not return.
func startUnderHardLimit(t *testing.T) *limitedServer {
	if dir := os.Getenv(limitedVariable); dir != "" {
		os.Exit(exitCode(os.Stderr, "texts", serveUnderHardLimit(dir)))
	}
	fulltest.Slow(t, "fills the memory of a real process")
	if info, ok := debug.ReadBuildInfo(); ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Skip("the race detector takes several times the memory that Go's runtime counts")
	}
	s := &limitedServer{t: t, dir: t.TempDir(), client: http.Client{Transport: new(http.Transport)}}
	t.Cleanup(func() {
		if s.Server != nil {
			s.Kill()
		}
		if s.client.CloseIdleConnections(); t.Failed() {
			t.Logf("log of the server:\n%s", &s.log)
		}
	})
	s.restart()
	return s
}

// accepts reports whether the server acknowledges a request. The only other right answer is a 429 that names memory.
func (s *limitedServer) accepts(path, body string) bool {
	status, answer := s.ask("POST", path, body)
	if status/100 != 2 && (status != 429 || !strings.Contains(answer, `"memory_short"`)) {
		s.t.Errorf("POST %s: got %d %.200s, want success or a refusal for memory", path, status, answer)
	}
	return status/100 == 2
}

// acceptsTogether sends the requests for the numbers up to a count from some clients, and returns the acknowledged ones.
func (s *limitedServer) acceptsTogether(clients, count int, pathForm, body string) (accepted []int) {
	var next atomic.Int64
	var mu sync.Mutex
	var running sync.WaitGroup
	for range clients {
		running.Go(func() {
			for n := int(next.Add(1)); n <= count && !s.t.Failed(); n = int(next.Add(1)) {
				if s.accepts(fmt.Sprintf(pathForm, n), body) {
					mu.Lock()
					accepted = append(accepted, n)
					mu.Unlock()
				}
			}
		})
	}
	if running.Wait(); s.t.Failed() || len(accepted) == 0 {
		s.t.Fatalf("%d of %d requests are acknowledged", len(accepted), count)
	}
	s.note(fmt.Sprintf("%d of %d acknowledged", len(accepted), count))
	return accepted
}

// restartAndServe kills the child, starts another, and calls check. It then waits until small work is accepted.
func (s *limitedServer) restartAndServe(check func(c *holdfast.ClientContext)) {
	s.restart()
	check(holdfast.Dial("http://" + s.Address()).With(s.t.Context()))
	livetest.Eventually(s.t, "a small call", func() bool { return s.accepts("/v1/entities/scale/small/weigh", `"x"`) })
	s.note("started again")
}

func quotedText(bytes int) string { return `"` + strings.Repeat("x", bytes) + `"` }

func TestWaitingRunTakesLargeInputsOnlyWhileItFitsIntoAHardLimit(t *testing.T) {
	const refusalsMax = 6
	textBytes := scaled(2 << 20)
	for _, path := range fulltest.Sample(t, 1, []string{"signals/text", "requests/asked"}) {
		name, _, _ := strings.Cut(path, "/")
		t.Run(name, func(t *testing.T) {
			s := startUnderHardLimit(t)
			s.accepts("/v1/workflows/collecting/a", "0")

			// The client insists, so each end of a shortage lets the journal grow, until it alone causes one.
			// The process would end before that if the growth had no bound.
			text, accepted := quotedText(textBytes), 0
			for refusals := 0; refusals < refusalsMax && !t.Failed(); {
				if s.accepts("/v1/workflows/collecting/a/"+path, text) {
					accepted, refusals = accepted+1, 0
					continue
				}
				refusals++
				time.Sleep(300 * time.Millisecond) // a shortage lasts at least as long
			}
			if t.Failed() || accepted < 30 {
				t.Fatalf("%d inputs are acknowledged, want at least 30", accepted)
			}
			s.note(fmt.Sprint(accepted, " acknowledged"))

			s.restartAndServe(func(c *holdfast.ClientContext) {
				livetest.Eventually(t, "the sum of all acknowledged inputs", func() bool {
					total, err := collectTotal.Call(c, "a", holdfast.None)
					if err != nil || total > accepted*textBytes {
						t.Fatalf("got %d and %v, want %d", total, err, accepted*textBytes)
					}
					return total == accepted*textBytes
				})
			})
		})
	}
}

func TestLargeCallsThatArriveTogetherAreServedOrRefusedUnderAHardLimit(t *testing.T) {
	textBytes := scaled(8_000_000)
	s := startUnderHardLimit(t)
	accepted := s.acceptsTogether(100, 100, "/v1/entities/scale/%d/weigh", quotedText(textBytes))
	s.restartAndServe(func(c *holdfast.ClientContext) {
		for n := 1; n <= 100; n++ {
			want := 0
			if slices.Contains(accepted, n) {
				want = textBytes
			}
			if got, err := weighed.Call(c, fmt.Sprint(n), holdfast.None); got != want || err != nil {
				t.Errorf("scale %d: got %d and %v, want %d", n, got, err, want)
			}
		}
	})
}

func TestLargeStartsAreServedOrRefusedUnderAHardLimit(t *testing.T) {
	for name, c := range map[string]struct{ clients, count, textBytes int }{
		"few_clients":  {4, scaled(400), 1_000_000},
		"many_clients": {100, 100, scaled(8_000_000)},
		"small_bodies": {64, scaled(5000), 60_000},
	} {
		t.Run(name, func(t *testing.T) {
			s := startUnderHardLimit(t)
			accepted := s.acceptsTogether(c.clients, c.count, "/v1/workflows/measuring/%d", quotedText(c.textBytes))
			s.restartAndServe(func(client *holdfast.ClientContext) {
				for _, n := range accepted {
					if got, err := measuring.Result(client, fmt.Sprint(n)); got != c.textBytes || err != nil {
						t.Fatalf("run %d: got %d and %v, want %d", n, got, err, c.textBytes)
					}
				}
			})
		})
	}
}

// Together the runs exceed the limit, and most partitions have had one. None is open, so no shortage may last.
func TestEndedLargeRunsLeaveRoomAndAreListedUnderAHardLimit(t *testing.T) {
	const count = 70
	s := startUnderHardLimit(t)
	text := quotedText(scaled(8_000_000))
	for n := range count {
		s.postWhenThereIsRoom(fmt.Sprintf("/v1/workflows/measuring/%d?wait=20s", n), text)
	}

	for _, path := range []string{"/v1/workflows?name=measuring&limit=100", "/v1/workflows/measuring?status=completed&limit=100"} {
		if status, answer := s.ask("GET", path, ""); status != 200 || strings.Count(answer, `"id":`) != count {
			t.Fatalf("GET %s: got %d %.200s, want %d runs", path, status, answer, count)
		}
	}
	s.note("listed")
	livetest.Eventually(t, "a small start", func() bool { return s.accepts("/v1/workflows/measuring/small", `"x"`) })
}

// The texts fit into frames of the binary connection. The client repeats what is refused, until enough have succeeded.
func TestLargeRequestsOfOneConnectionProceedUnderAHardLimit(t *testing.T) {
	const enough, textBytes = 50, 250_000
	count := scaled(1500)
	text := strings.Repeat("x", textBytes)
	for name, c := range map[string]struct {
		send, find func(*holdfast.ClientContext, string) (int, error)
	}{
		"calls": {
			func(c *holdfast.ClientContext, key string) (int, error) { return weighText.Call(c, key, text) },
			func(c *holdfast.ClientContext, key string) (int, error) { return weighed.Call(c, key, holdfast.None) },
		},
		"runs": {
			func(c *holdfast.ClientContext, key string) (int, error) { return measuring.Call(c, key, text) },
			measuring.Result,
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := startUnderHardLimit(t)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			client := holdfast.Dial("http://" + s.Address()).With(ctx)

			var mu sync.Mutex
			var served []string
			var running sync.WaitGroup
			for n := range count {
				running.Go(func() {
					key := fmt.Sprint(n)
					_, err := c.send(client, key)
					mu.Lock()
					defer mu.Unlock()
					if err == nil {
						served = append(served, key)
					} else if ctx.Err() == nil {
						t.Errorf("request %d: %v", n, err)
					}
					if err != nil || len(served) >= enough {
						cancel()
					}
				})
			}
			running.Wait()
			s.note(fmt.Sprint(len(served), " served"))

			s.restartAndServe(func(client *holdfast.ClientContext) {
				for _, key := range served {
					if got, err := c.find(client, key); got != textBytes || err != nil {
						t.Fatalf("key %s: got %d and %v, want %d", key, got, err, textBytes)
					}
				}
			})
		})
	}
}

func TestLargeOpenRunsAreEndedTogetherUnderAHardLimit(t *testing.T) {
	const count = 70
	for _, action := range fulltest.Sample(t, 1, []string{"cancel", "terminate"}) {
		t.Run(action, func(t *testing.T) {
			s := startUnderHardLimit(t)
			text := quotedText(scaled(8_000_000))
			for n := range count {
				s.postWhenThereIsRoom(fmt.Sprint("/v1/workflows/collecting/", n), "0")
				s.postWhenThereIsRoom(fmt.Sprintf("/v1/workflows/collecting/%d/requests/asked", n), text)
			}

			path := "/v1/bulk/workflows/" + action + "?name=collecting&until=" + time.Now().UTC().Format(time.RFC3339Nano)
			if status, answer := s.ask("POST", path, ""); status != 200 || !strings.Contains(answer, fmt.Sprintf(`"done":%d`, count)) {
				t.Fatalf("got %d %.300s, want %d runs done", status, answer, count)
			}
			livetest.Eventually(t, "no open run", func() bool {
				_, answer := s.ask("GET", "/v1/workflows?name=collecting&is=active&limit=1", "")
				return strings.Contains(answer, `"workflows":[]`)
			})
			s.note("ended")
		})
	}
}

// postWhenThereIsRoom repeats a request until it is acknowledged.
func (s *limitedServer) postWhenThereIsRoom(path, body string) {
	livetest.Eventually(s.t, "room for "+path, func() bool {
		if s.accepts(path, body) {
			return true
		}
		time.Sleep(300 * time.Millisecond) // a shortage lasts at least as long
		return false
	})
}

func TestLargeEntitiesAreListedWithTheirDetailsUnderAHardLimit(t *testing.T) {
	count := scaled(600)
	s := startUnderHardLimit(t)
	text := quotedText(1_000_000)
	for n := range count {
		s.postWhenThereIsRoom(fmt.Sprintf("/v1/entities/note/%d/keep", n), text)
	}

	s.restart()
	if status, answer := s.ask("GET", "/v1/entities/note?details=true&limit=1000", ""); status != 200 || strings.Count(answer, `"Length"`) != count {
		t.Fatalf("got %d %.200s, want the fields of %d entities", status, answer, count)
	}
	s.note("listed")
}

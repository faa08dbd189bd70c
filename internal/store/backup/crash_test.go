package backup

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/store/backup/feed"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func overHTTP(address string) Server {
	return func(ctx context.Context, method, path string) (io.ReadCloser, error) {
		return bodyOf(http.DefaultClient.Do(must(http.NewRequestWithContext(ctx, method, "http://"+address+path, nil))))
	}
}

// runChild follows to a directory from an address. Without one, it serves the
// directory on the port that is its standard input.
func runChild(arguments []string) {
	if len(arguments) == 2 {
		c := Config{Server: overHTTP(arguments[1]), To: Location{Name: arguments[0]}, Follow: true, pause: 5 * time.Millisecond, baseBytes: 1}
		if exists(c.To.Name, catalogName) {
			c.Keep = time.Second
		}
		panic(New(c).Run(context.Background()))
	}
	m := &machine{dir: arguments[0], logBytes: 256 << 10}
	m.start()
	panic(http.Serve(must(net.FileListener(os.Stdin)), httpapi.New(httpapi.Config{Door: m.door, Backups: m.backups})))
}

// TestKillsLoseNothingThatWasCopied kills a server, its follower and its archiver at random moments
// under load. Each target must then have a consistent cut with all that it had reported. In the
// end, both must have exactly the server's state.
func TestKillsLoseNothingThatWasCopied(t *testing.T) {
	t.Parallel()
	m := startMachine(t, t.TempDir(), 0)
	m.write(1)
	killUnderLoad(t, fulltest.Count(3, 18), m)
}

// killUnderLoad begins both targets from a machine, and continues its directory in a child process.
func killUnderLoad(t *testing.T, rounds int, m *machine) {
	listener := must(net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}))
	address, port := listener.Addr().String(), must(listener.File())
	check(listener.Close())
	defer port.Close()
	targets := []Location{directoryFor(t), directoryFor(t)}
	must(m.backUp(Config{To: targets[0]}))
	caughtUp, stop := m.follow(t, targets[1])
	caughtUp()
	stop()
	m.stop()

	var log child.Log
	var processes [3]*child.Server
	arguments := [3][]string{{targets[0].Name, address}, {targets[1].Name, address}, {m.dir}}
	start := func(i int) {
		c := child.Config{Command: append([]string{os.Args[0], "child"}, arguments[i]...), Log: &log}
		if i == 2 {
			c.Stdin = port
		}
		processes[i] = must(child.Start(c))
		t.Cleanup(processes[i].Kill)
	}
	kill := func(i int) {
		if !processes[i].Running() || strings.Contains(log.String(), "DATA RACE") {
			t.Fatalf("process %d has failed:\n%s", i, &log)
		}
		processes[i].Kill()
	}
	for i := range processes {
		start(i)
	}
	w := startWriter(t, address)
	for round := range rounds {
		wanted := w.acknowledged(time.Now()) + 1 + rand.IntN(60)
		livetest.Eventually(t, "the server works", func() bool { return w.acknowledged(time.Now()) >= wanted })
		least, i := w.acknowledged(reportedUntil(t, address)), round%3
		if kill(i); i < 2 {
			if got := numberIn(t, must(restore(t, targets[i], latest))); got < least {
				t.Fatalf("target %d has number %d, want at least %d", i, got, least)
			}
		}
		start(i)
	}
	w.stop()
	for i := range processes {
		kill(i)
	}

	m = serveStored(t, m.dir)
	must(m.backUp(Config{To: targets[0]}))
	must(m.backUp(Config{To: targets[1]}))
	m.stop()
	if len(filesIn(m.dir)) == 0 {
		t.Error("the server has no files of rows")
	}
	restored := must(restore(t, targets[0], latest))
	if want := dump(m.dir); dump(restored) != want || dump(targets[1].Name) != want {
		t.Error("the state of a target differs from the server's")
	}
}

// reportedUntil returns the time until which all targets claim to have everything.
func reportedUntil(t *testing.T, address string) time.Time {
	var all answer.Backups
	body := must(overHTTP(address)(t.Context(), http.MethodGet, feed.Path))
	check(errors.Join(json.NewDecoder(body).Decode(&all), body.Close()))
	return slices.MinFunc(all.Targets, func(a, b answer.BackupTarget) int { return a.Until.Compare(b.Until) }).Until
}

// writer runs the workload, with a publication for about 40 numbers.
type writer struct {
	times atomic.Pointer[[]msg.Time] // of the acknowledgements
	stop  func()
}

func startWriter(t *testing.T, address string) *writer {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	w := &writer{stop: func() { cancel(); <-done }}
	w.times.Store(new([]msg.Time))
	go func() {
		defer close(done)
		c := holdfast.Dial("http://" + address).With(ctx)
		for tick := time.Tick(2 * time.Millisecond); ctx.Err() == nil; <-tick {
			if times := *w.times.Load(); write(c, len(times)+1, 25_000) == nil {
				w.times.Store(new(append(times, msg.TimeOf(time.Now()))))
			}
		}
	}()
	return w
}

// acknowledged returns the last number that was acknowledged before a time.
func (w *writer) acknowledged(before time.Time) int {
	if before.IsZero() {
		return 0
	}
	count, _ := slices.BinarySearch(*w.times.Load(), msg.TimeOf(before))
	return count
}

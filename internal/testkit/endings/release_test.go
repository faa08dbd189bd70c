//go:build integration

package endings

import (
	"context"
	"encoding/json"
	"flag"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/goldentest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

const openRunsFile = "0.9.0/small/open-runs-format7.txt"

var writeOpenRuns = flag.Bool("write-open-runs", false, "write "+openRunsFile+"; only the code of that release may do so")

// storedServer is a server on a directory, in real time.
type storedServer struct {
	*testing.T
	server *server.Server
	c      *holdfast.ClientContext
	stop   func() error
}

func serveStored(t *testing.T, dir string, writes bool) *storedServer {
	s := &storedServer{T: t}
	var err error
	s.server, err = server.New(server.Config{App: storedApp(writes), DataDir: dir, Partitions: 2, Listen: server.ListenOff, Access: server.Access{Insecure: true},
		ShutdownTimeout: time.Second, Logger: slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))})
	s.must(err)
	s.stop = livetest.Serve(t, s.server)

	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	t.Cleanup(cancel)
	s.c = s.server.Client().With(ctx)
	return s
}

func (s *storedServer) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *storedServer) diary(id string) []string {
	lines, _, _ := diaries.Inspect(s.c, id)
	return lines
}

// await waits until a diary has some lines with a text.
func (s *storedServer) await(id, text string, count int) {
	s.Helper()
	livetest.Eventually(s.T, id+" notes "+text, func() bool {
		return len(slices.DeleteFunc(s.diary(id), func(line string) bool { return line != text })) >= count
	})
}

func (s *storedServer) start(id, leg, until string) {
	s.Helper()
	s.must(errorOf(stored.Submit(s.c, id, leg)))
	s.await(id, until, 1)
}

func (s *storedServer) lockTill(id string) {
	s.must(errorOf(tillKeeper.Submit(s.c, id+"-keeper", id)))
	s.await(id+"-keeper", "locked", 1)
}

// fill brings each run to the point at which it is stored.
func (s *storedServer) fill() {
	s.lockTill("withdrawing")
	s.lockTill("withdrawing-uncancelled")
	s.start("withdrawing", "withdrawing", "pays")
	s.start("withdrawing-uncancelled", "withdrawing", "pays")
	s.start("charging", "charging", "attempt")
	s.start("delegating", "delegating", "pays")
	s.await("delegating-child", "pause", 1)
	s.start("trying", "trying", "attempt")
	for _, leg := range []string{"shielded", "peeking", "selecting", "renewing", "cleaning", "forgetting", "keyed", "promising"} {
		s.start(leg, leg, "pause")
	}

	s.must(storedGoOn.Submit(s.c, "renewing", void{}))
	s.must(errorOf(stored.Result(s.c, "renewing")))
	s.must(errorOf(stored.Submit(s.c, "renewing", "renewing", holdfast.OnConflict(holdfast.Renew))))
	s.await("renewing", "pause", 2)

	for n := range 5 {
		s.must(inboxChange.Submit(s.c, "inbox", n))
	}
	s.await("inbox", "pause", 1)

	for _, id := range []string{"withdrawing", "delegating", "shielded", "peeking", "charging"} {
		s.must(stored.Cancel(s.c, id))
	}
	s.await("peeking", "pause", 2)
	s.await("charging", "pause", 1)
	s.await("withdrawing", "pause", 1)

	// Those have given up their waits for the update and the child. These are stored within them.
	s.lockTill("withdrawing-late")
	s.start("withdrawing-late", "withdrawing", "pays")
	s.start("delegating-late", "delegating", "pays")
	s.await("delegating-late-child", "pause", 1)
	for _, id := range []string{"withdrawing-late", "delegating-late"} {
		s.must(stored.Cancel(s.c, id))
		livetest.Eventually(s.T, id+" waits for its work", func() bool {
			return strings.Contains(s.get("/v1/workflows/stored/"+id+"/history"), "stop unfinished work")
		})
	}
}

// finish lets a run go on, and checks its end and its diary.
func (s *storedServer) finish(id, wantStatus, wantResult, wantDiary string) {
	s.Helper()
	result, _ := stored.Result(s.c, id)
	status, err := stored.Status(s.c, id)
	if s.must(err); status.Status != wantStatus || result != wantResult {
		s.Errorf("%s: got %q and %+v, want it %s with %q", id, result, status, wantStatus, wantResult)
	}
	if got := strings.Join(s.diary(id), ", "); wantDiary != "" && got != wantDiary {
		s.Errorf("%s: got the diary %q, want %q", id, got, wantDiary)
	}
}

// Goal: the runs that 0.9.0 has left open replay by its rules, and follow the present ones from their next turn. A
// cancellation or an ending that was under way keeps its rules. Method: that release has stored one run at each such point.
func TestOpenRunsOfTheLastRulesReplayAndFinish(t *testing.T) {
	if *writeOpenRuns {
		dir := t.TempDir()
		s := serveStored(t, dir, true)
		s.fill()
		s.must(s.stop())
		goldentest.Write(t, openRunsFile, goldentest.Pack(t, os.DirFS(dir)))
	}
	s := serveStored(t, goldentest.Unpack(t, goldentest.Read(t, openRunsFile)), false)
	livetest.Eventually(t, "the format is raised", func() bool { return strings.Contains(s.get("/metrics"), "holdfast_data_format 8") })

	s.must(stored.Cancel(s.c, "withdrawing-uncancelled"))
	for _, id := range []string{"withdrawing", "withdrawing-late", "withdrawing-uncancelled"} {
		s.must(keeperLeave.Submit(s.c, id+"-keeper", void{}))
	}
	for _, id := range []string{"withdrawing", "withdrawing-uncancelled", "charging", "delegating", "delegating-child", "shielded",
		"peeking", "selecting", "renewing", "cleaning", "forgetting", "keyed", "withdrawing-late", "delegating-late", "delegating-late-child"} {
		s.must(storedGoOn.Submit(s.c, id, void{}))
	}

	s.finish("withdrawing-uncancelled", "cancelled", "", "pays, refund, pause")
	s.finish("charging", "cancelled", "", "pays, attempt, pause")
	for _, id := range []string{"withdrawing", "withdrawing-late", "delegating", "delegating-late"} {
		s.finish(id, "cancelled", "", "pays, pause")
	}
	s.finish("shielded", "cancelled", "", "pause")
	s.finish("peeking", "cancelled", "", "pause, context lives, pause")
	s.finish("cleaning", "failed", "", "pause")

	// These have made mistakes that would park a new run.
	s.finish("selecting", "completed", "1 seen", "pause")
	s.finish("renewing", "completed", "fixed", "pause, pause")
	s.finish("forgetting", "completed", "shipped", "pause")
	s.finish("keyed", "completed", "sent", "pause")

	s.finish("trying", "completed", "tried", "attempt")
	for n, id := range s.diary("promising")[:2] {
		s.must(holdfast.PromiseRef[string]{ID: id}.Resolve(s.c, []string{"first", "second"}[n]))
	}
	s.finish("promising", "completed", "first second", "")

	s.must(inboxFail.Submit(s.c, "inbox", void{}))
	livetest.Eventually(t, "the unreceived changes are dead letters", func() bool { return len(s.lettersOf("inbox")) >= 3 })
	if got := s.lettersOf("inbox"); !slices.Equal(got, []string{"2", "3", "4"}) {
		t.Errorf("got the dead letters %q", got)
	}
}

func (s *storedServer) get(path string) string {
	w := httptest.NewRecorder()
	livetest.Direct(s.server.Handler()).ServeHTTP(w, httptest.NewRequestWithContext(s.Context(), http.MethodGet, "http://localhost"+path, http.NoBody))
	return w.Body.String()
}

// lettersOf returns the sorted inputs of the dead letters of a run.
func (s *storedServer) lettersOf(id string) (inputs []string) {
	var page answer.DeadLetterPage
	s.must(json.Unmarshal([]byte(s.get("/v1/dead-letters")), &page))
	for _, l := range page.DeadLetters {
		if l.Key == id {
			inputs = append(inputs, string(l.Input))
		}
	}
	slices.Sort(inputs)
	return inputs
}

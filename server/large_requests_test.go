//go:build integration

package server

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/api/httpapi"
	"github.com/holdfast-io/holdfast/internal/node/shortage"
	"github.com/holdfast-io/holdfast/internal/node/shortage/shortagetest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// blanks is an endless body.
type blanks struct{}

func (blanks) Read(p []byte) (int, error) { return len(p), nil }

// beginUpload counts an unfinished body whose copies alone would begin a shortage, until end is called.
func (r *runningServer) beginUpload() (end func()) {
	request, body := r.memoryWatch().CountBody(httptest.NewRequest(http.MethodPost, "/", blanks{}), shortage.Handled)
	if _, err := io.CopyN(io.Discard, request.Body, shortagetest.LimitBytes); err != nil {
		r.t.Fatal(err)
	}
	return body.End
}

// How much does the counting of bodies slow large calls, while memory is not short?
func BenchmarkLargeCalls(b *testing.B) {
	notes := holdfast.NewEntity[int]("note")
	write := holdfast.NewUpdate[string, int](notes, "write").Handle(func(_ *holdfast.UpdateContext[int], text string) (int, error) { return len(text), nil })
	body := `"` + strings.Repeat("x", 1_000_000) + `"`
	for _, c := range []struct {
		name  string
		limit int64
	}{{"uncounted", MemoryOff}, {"counted", shortagetest.LimitBytes}} {
		b.Run(c.name, func(b *testing.B) {
			s := startServer(b, Config{App: holdfast.NewApp("notes", write), DataDir: b.TempDir(), MemoryBytesMax: c.limit}).waitReady()
			b.SetBytes(int64(len(body)))
			b.ReportAllocs()
			for b.Loop() {
				s.expect("POST", "/v1/entities/note/a/write", body, 200, "1000000")
			}
		})
	}
}

// The server has received all of an upload once a write to its pipe returns.
func TestUnfinishedDeliveriesOfStrangersLeaveRoomForCallers(t *testing.T) {
	notes := holdfast.NewEntity[int]("note")
	write := holdfast.NewUpdate[string, int](notes, "write").Handle(func(_ *holdfast.UpdateContext[int], text string) (int, error) { return len(text), nil })
	s := startLimited(t, Config{App: holdfast.NewApp("notes", write), DataDir: t.TempDir(), Partitions: 2, Hooks: []string{"shop=stripe:" + hookFile(t, "secret")}})
	api := httpapi.New(httpapi.Config{Door: s.doorFor(false, false), Hooks: s.hooks, Memory: s.memoryWatch})

	var strangers sync.WaitGroup
	defer strangers.Wait()
	for range 40 { // at the cost of stored bodies, they would pass the level of a shortage
		from, to := io.Pipe()
		defer to.Close()
		strangers.Go(func() {
			api.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/v1/hooks/any", from))
		})
		if _, err := to.Write(make([]byte, 1_000_000)); err != nil {
			t.Fatal(err)
		}
	}
	s.expect("POST", "/v1/entities/note/a/write", `"`+strings.Repeat("x", 4_000_000)+`"`, 200, "4000000")
}

func TestEachWayInRefusesOnlyLargeBodiesWhileOthersFillTheMemory(t *testing.T) {
	notes := holdfast.NewEntity[int]("note")
	write := holdfast.NewUpdate[string, int](notes, "write")
	read := holdfast.NewWorkflow[string, int]("read")
	app := holdfast.NewApp("notes",
		write.Handle(func(_ *holdfast.UpdateContext[int], text string) (int, error) { return len(text), nil }),
		read.Handle(func(_ *holdfast.WorkflowContext, text string) (int, error) { return len(text), nil }))
	s := startLimited(t, Config{
		App: app, DataDir: t.TempDir(), Partitions: 2, Hooks: []string{"shop=stripe:" + hookFile(t, "secret")}, Services: Services{Listen: ListenOff},
	})
	text := strings.Repeat("x", 100_000)
	large := `"` + text + `"`

	end := s.beginUpload()
	s.expectWithin("POST", "/v1/entities/note/a/write", large, 429, "memory_short")
	s.expectWithin("POST", "/v1/hooks/shop", large, 429, "no room")
	s.expectWithin("POST", "/deployments", large, 429, "short of memory")
	s.expect("POST", "/v1/entities/note/a/write", `"small"`, 200, "5")

	// A call is a frame of its own kind, and a start is an exchange. An exchange has no route in metrics before it runs.
	c := holdfast.Dial("http://" + s.Addr()).With(t.Context())
	livetest.Eventually(t, "a binary connection", func() bool {
		_, err := write.Call(c, "a", "small")
		return err == nil && s.metrics.upgrader.Load().Connections() > 0
	})
	results := make(chan error, 2)
	go func() { _, err := write.Call(c, "a", text); results <- err }()
	go func() { _, err := read.Call(c, "a", text); results <- err }()
	s.awaitFigure(`holdfast_http_requests_total{route="call",status="429"} `, func(n float64) bool { return n >= 2 })
	s.awaitFigure(`holdfast_http_requests_total{route="other",status="429"} `, func(n float64) bool { return n >= 1 })

	end()
	for range 2 {
		if err := <-results; err != nil {
			t.Errorf("Go client: got %v, want that it repeats the request", err)
		}
	}
	s.expect("POST", "/v1/entities/note/a/write", large, 200, "100000")
}

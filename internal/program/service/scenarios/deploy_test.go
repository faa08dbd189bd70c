//go:build integration

package scenarios

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// deployment is a server in virtual time whose data outlasts its programs.
type deployment struct {
	t      *testing.T
	store  *memory.Store
	server *server.Server
	end    func() error // nil while no server runs
}

// deployed runs a test in virtual time, with empty data.
func deployed(t *testing.T, test func(d *deployment)) {
	synctest.Test(t, func(t *testing.T) {
		d := &deployment{t: t, store: memory.New(memory.Config{Identity: host.Identity{Partitions: 2}})}
		defer d.stop()
		test(d)
	})
}

// deploy replaces the server with one of an app.
func (d *deployment) deploy(app *holdfast.App) {
	d.t.Helper()
	d.stop()
	config := server.Config{App: app, Listen: server.ListenOff, MemoryBytesMax: server.MemoryOff,
		VerboseErrors: new(true), Logger: slog.New(slog.DiscardHandler)}
	var err error
	config.Host, err = d.store.Open()
	d.must(err)
	d.server, err = server.New(config)
	if err != nil {
		d.t.Fatal(err)
	}
	d.end = livetest.Serve(d.t, d.server)
	d.pass(time.Millisecond)
}

func (d *deployment) stop() {
	d.t.Helper()
	if end := d.end; end != nil {
		d.end = nil
		if err := end(); err != nil {
			d.t.Errorf("stop the server: %v", err)
		}
	}
}

func (d *deployment) crash() {
	d.store.Crash()
	synctest.Wait()
	_ = d.end() // it reports the crash
	d.end = nil
}

// pass lets time pass, and waits for the work that is due.
func (d *deployment) pass(duration time.Duration) {
	time.Sleep(duration)
	synctest.Wait()
}

func (d *deployment) client() *holdfast.ClientContext { return d.server.Client().With(d.t.Context()) }

// ask makes an HTTP request, given as "METHOD path body".
func (d *deployment) ask(request string) (status int, answer string) {
	parts := strings.SplitN(request+" ", " ", 3)
	r := httptest.NewRequestWithContext(d.t.Context(), parts[0], "http://localhost/v1/"+parts[1], strings.NewReader(strings.TrimSpace(parts[2])))
	w := httptest.NewRecorder()
	livetest.Direct(d.server.Handler()).ServeHTTP(w, r)
	synctest.Wait()
	return w.Code, strings.TrimSpace(w.Body.String())
}

// want makes a request, and wants a status and an answer that contains some texts.
func (d *deployment) want(request string, status int, texts ...string) {
	d.t.Helper()
	got, answer := d.ask(request)
	if got != status {
		d.t.Fatalf("%s: got %d %s, want %d", request, got, answer, status)
	}
	for _, text := range texts {
		if !strings.Contains(answer, text) {
			d.t.Errorf("%s: got %s, want it with %s", request, answer, text)
		}
	}
}

// does makes requests that must succeed.
func (d *deployment) does(requests ...string) {
	d.t.Helper()
	for _, request := range requests {
		if status, answer := d.ask(request); status >= http.StatusMultipleChoices {
			d.t.Fatalf("%s: got %d %s", request, status, answer)
		}
	}
}

// wantShown wants the state that GET shows.
func (d *deployment) wantShown(path, want string) {
	d.t.Helper()
	_, answer := d.ask("GET entities/" + path)
	var entity struct {
		State      json.RawMessage
		Unreadable string
	}
	if err := json.Unmarshal([]byte(answer), &entity); err != nil || entity.Unreadable != "" || !sameJSON(string(entity.State), want) {
		d.t.Errorf("GET %s: got %s, want the state %s", path, answer, want)
	}
}

// sameJSON compares two texts as values. An empty object or array equals null, as in a stored Map or List.
func sameJSON(a, b string) bool {
	normal := func(text string) string {
		var value any
		if json.Unmarshal([]byte(text), &value) != nil {
			return text
		}
		sorted, _ := json.Marshal(value) // it has just been decoded
		return strings.NewReplacer("{}", "null", "[]", "null").Replace(string(sorted))
	}
	return normal(a) == normal(b)
}

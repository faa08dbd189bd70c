//go:build integration

package server

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func voyageApp() *holdfast.App {
	return holdfast.NewApp("voyages", cruises.Handle(func(_ *holdfast.WorkflowContext, in string) (string, error) { return in, nil }),
		voyages.Handle(func(ctx *holdfast.WorkflowContext, cargo string) (string, error) {
			place, err := landfall.Receive(ctx).Await(ctx)
			harbour.Set(ctx, strings.ToUpper(place))
			return cargo, err
		}))
}

func TestStreamOfProgressEndsWithTheRun(t *testing.T) {
	c := Config{App: voyageApp(), DataDir: t.TempDir(), Partitions: 2}
	s := startWithKeys(t, c, "key")
	const path = "/v1/workflows/voyage/a/progress"
	s.expect("GET", path, "", 404, "")
	s.expect("POST", path, "", 405, "")
	s.expect("GET", path+"?wait=1s", "", 400, "")
	s.expect("POST", "/v1/workflows/voyage/a", `"tea"`, 202, "")
	request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+s.Addr()+path+"?watch", nil)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	s.expect("POST", "/v1/workflows/voyage/a/signals/land", `"valparaiso"`, 202, "")
	stream, err := io.ReadAll(response.Body)
	events := regexp.MustCompile(`^id: \d+\ndata: {"id":"a","name":"voyage","version":\d+,"status":"running"}\n\n(?:: unchanged\n\n)*` +
		`id: (\d+)\ndata: ({"id":"a","name":"voyage","version":\d+,"status":"completed","ended":true,"progress":"VALPARAISO"})\n\n$`).FindStringSubmatch(string(stream))
	if events == nil {
		t.Fatalf("got %s, %v, want the first status and the end", stream, err)
	}
	endAll(t, s)
	wantNoFileWith(t, c.DataDir, "VALPARAISO")

	s = startWithKeys(t, c, "key")
	s.expect("GET", path, "", 200, events[2])
	s.expect("GET", path+"?watch&version="+events[1], "", 204, "")
	s.expect("GET", path+"?watch&wait=1m&version="+events[1], "", 200, events[2])
	s.awaitAnswer("/v1/workflows/voyage/a", `"progress":"VALPARAISO"`)
	s.awaitAnswer("/ui/workflows/voyage/a", "<h2>Progress</h2>")
	want := holdfast.RunProgress[string]{Value: "VALPARAISO", Published: true, Status: "completed", Ended: true}
	for _, c := range []*holdfast.ClientContext{s.Client().With(t.Context()), holdfast.Dial(s.Addr()).With(t.Context())} {
		last, err := harbour.Get(c, "a")
		if _, missing := harbour.Get(c, "b"); last != want || err != nil || !errors.Is(missing, holdfast.ErrNotFound) {
			t.Errorf("got %+v, %v, and %v without a run; want %+v", last, err, missing, want)
		}
		for seen, err := range harbour.Watch(c, "a") {
			if seen != want || err != nil {
				t.Errorf("got %+v, %v from the watch, want %+v", seen, err, want)
			}
		}
	}
	endAll(t, s)
}

func wantNoFileWith(t *testing.T, dir, text string) {
	t.Helper()
	files := os.DirFS(dir)
	if err := fs.WalkDir(files, ".", func(name string, _ fs.DirEntry, err error) error {
		if content, _ := fs.ReadFile(files, name); bytes.Contains(content, []byte(text)) {
			t.Errorf("%s contains %q", filepath.Join(dir, name), text)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
}

func TestTokenForProgressReadsNothingElse(t *testing.T) {
	site, c := accesstest.NewSite(t), memoryConfig(t)
	c.App, c.Access = voyageApp(), Access(site.Config)
	s := startServer(t, c).waitReady()
	defer endAll(t, s)
	starter, reader := site.Token("starter", access.Call, "voyage/run"), site.Token("reader", access.Call, "voyage/progress", "cruise/progress")
	for _, c := range []struct {
		token, method, path string
		want                int
	}{
		{starter, "POST", "voyage/a", 202}, {starter, "GET", "voyage/a/progress", 200},
		{reader, "GET", "voyage/a/progress", 200}, {reader, "GET", "voyage/a/progress?watch&wait=1m", 200},
		{reader, "GET", "voyage/a", 403}, {reader, "GET", "voyage/a?watch", 403}, {reader, "GET", "voyage/a/steps", 403}, {reader, "POST", "voyage/b", 403},
		{reader, "GET", "cruise/a/progress", 403}, // its limit means the query
		{site.Token("sender", access.Call, "voyage/land"), "GET", "voyage/a/progress", 403},
	} {
		r, w := httptest.NewRequestWithContext(t.Context(), c.method, "/v1/workflows/"+c.path, strings.NewReader(`"tea"`)), httptest.NewRecorder()
		r.Header.Set("Authorization", "Bearer "+c.token)
		if livetest.Direct(s.Handler()).ServeHTTP(w, r); w.Code != c.want {
			t.Errorf("%s %s: got %d %s, want %d", c.method, c.path, w.Code, w.Body, c.want)
		}
	}
}

package query_test

import (
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/query"
	"github.com/holdfast-io/holdfast/server"
)

func TestNoTableHasTheSecretsOfAnEndpoint(t *testing.T) {
	var posted atomic.Bool
	receiver := livetest.NewUnstartedServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		posted.Store(true)
		<-t.Context().Done()
	}))
	receiver.Start()
	t.Cleanup(receiver.Close)
	events := holdfast.NewFeed[int]("events")
	config := server.Config{App: holdfast.NewApp("shop", events.Options(holdfast.FeedOptions{})), DataDir: t.TempDir(),
		Listen: livetest.FreeAddress(t), AllowedEndpoints: []string{receiver.URL}, Logger: slog.New(slog.DiscardHandler)}
	query.SQL()(&config)
	s, err := server.New(config)
	if err != nil {
		t.Fatal(err)
	}
	livetest.Serve(t, s)
	c := s.Client().With(t.Context())
	events.SetEndpoint(c, "acme", holdfast.Endpoint{URL: receiver.URL + "/MARK", Secret: "whsec_" + strings.Repeat("MARK", 8)})
	events.Submit(c, "acme", 1)
	livetest.Eventually(t, "a post", posted.Load)
	read := func(r *http.Response, err error) []byte {
		if err != nil || r.StatusCode != http.StatusOK {
			t.Fatal(r, err)
		}
		defer r.Body.Close()
		body, _ := io.ReadAll(r.Body)
		return body
	}
	var schema struct{ Tables []struct{ Name string } }
	var rows []byte
	url := "http://" + s.Addr() + "/v1/query"
	json.Unmarshal(read(http.Get(url)), &schema)
	for _, table := range schema.Tables {
		rows = append(rows, read(http.Post(url, "application/json", strings.NewReader(`{"sql":"SELECT * FROM `+table.Name+`"}`)))...)
	}
	if !strings.Contains(string(rows), "acme") || strings.Contains(string(rows), "MARK") {
		t.Errorf("want the key, and no secret: %s", rows)
	}
}

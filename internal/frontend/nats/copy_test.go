//go:build integration

package nats

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// publishFrom runs a server on a directory until its sink has written one more event.
func (x *trial) publishFrom(dir, value string) {
	s, err := server.New(server.Config{WithoutApp: true, DataDir: dir, Partitions: 1, Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
		Brokers: []string{"main=nats://" + x.address}, Drivers: map[string]broker.Driver{"nats": Open}})
	check(x.t, err)
	stop := livetest.Serve(x.t, s)
	do := func(method, path, body string) string {
		w := httptest.NewRecorder()
		r := httptest.NewRequest(method, "http://"+s.Addr()+"/v1/"+path, strings.NewReader(body))
		if method == http.MethodPost {
			r.Header.Set("Content-Type", "application/cloudevents+json")
		}
		livetest.Direct(s.Handler()).ServeHTTP(w, r)
		if w.Code/100 != 2 {
			x.t.Fatalf("%s %s: got %d %s", method, path, w.Code, w.Body)
		}
		return w.Body.String()
	}
	do(http.MethodPut, "sinks/out", `{"from":"topic/t","to":"main/s.a"}`)
	do(http.MethodPost, "topics/t", `{"specversion":"1.0","source":"/s","type":"t","id":"`+value+`","data":`+value+"}")
	livetest.Eventually(x.t, "the write", func() bool { return strings.Contains(do(http.MethodGet, "sinks/out", ""), `"lag":0`) })
	check(x.t, stop())
}

// The copy gives its second event the number that the original has given to its own.
func TestStreamTakesTheNewEventsOfACopiedDirectory(t *testing.T) {
	x, original, copied := newTrial(t, jetstream.StreamConfig{}, ""), t.TempDir(), t.TempDir()
	x.publishFrom(original, "1")
	check(t, os.CopyFS(copied, os.DirFS(original)))
	x.publishFrom(original, "2")
	x.publishFrom(copied, "3")
	x.wantValues("1 2 3")
}

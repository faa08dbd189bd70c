package sidecar

import (
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg/remote"
)

func TestWriteDuringAStaleDeactivationIsRefusedOrLogged(t *testing.T) {
	const here, there = "127.0.0.1:1", "192.0.2.1:1"
	for _, c := range []struct {
		kind           sdk
		from           string
		protocol, want int
	}{{sdkNode, here, 2, 201}, {sdkNode, here, 1, 409}, {sdkNode, there, 2, 409}, {sdkOther, here, 1, 201}, {sdkOther, there, 1, 409}} {
		var log strings.Builder
		s, err := New(Config{App: "app", Listen: "127.0.0.1:0", Application: "localhost:1", Logger: slog.New(slog.NewTextHandler(&log, nil))})
		if err != nil {
			t.Fatal(err)
		}
		defer s.listener.Close()
		target := remote.Target{App: "app", Type: "A", ID: "x"}
		s.sdk.Store(&c.kind)
		s.markStale(target)
		s.staleOf(target).muted.Store(true)
		r, w := httptest.NewRequest("PUT", base+"/actor/A/x/state/count", strings.NewReader("1")), httptest.NewRecorder()
		r.RemoteAddr, r.ProtoMajor = c.from, c.protocol
		if s.handler.ServeHTTP(w, r); w.Code != c.want || strings.Contains(log.String(), "key=count") == (c.want == 409) {
			t.Errorf("%+v: got %d and the log %q", c, w.Code, &log)
		}
	}
}

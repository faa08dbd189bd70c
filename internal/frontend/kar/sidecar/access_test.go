package sidecar

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/access/accesstest"
)

func TestOtherHostsNeedALoginAndTheApplicationDoesNot(t *testing.T) {
	site := accesstest.NewSite(t)
	for _, c := range []struct {
		access      access.Config
		path, token string
		want        int
	}{
		{access.Config{}, "/system/health", "", 200},
		{access.Config{}, "/unknown", "", 401},
		{access.Config{Insecure: true}, "/unknown", "", 404},
		{site.Config, "/unknown", "", 401},
		{site.Config, "/unknown", site.Token("ada", access.Call), 403},
		{site.Config, "/unknown", site.Token("w1", access.Worker), 404},
	} {
		s, err := New(Config{Listen: ":0", Access: c.access, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		go s.web.Serve(s.listener)
		defer s.web.Close()
		r, w := httptest.NewRequest("GET", base+c.path, nil), httptest.NewRecorder() // from 192.0.2.1
		r.Header.Set("Authorization", "Bearer "+c.token)
		if s.web.Handler.ServeHTTP(w, r); w.Code != c.want {
			t.Errorf("%+v: got %d %s", c, w.Code, w.Body)
		}
		w = httptest.NewRecorder()
		if s.web.Handler.ServeHTTP(w, httptest.NewRequest("GET", readyPath, nil)); w.Code != 503 {
			t.Errorf("%+v: got %d for the readiness without a server, want 503", c, w.Code)
		}
		if response, err := http.Head(fmt.Sprintf("http://127.0.0.1:%d/unknown", s.Port())); err != nil || response.StatusCode != 404 {
			t.Errorf("%+v: the application got %v, %v", c, response, err)
		}
	}
}

func TestOpenMetricsOpenNoOtherRoute(t *testing.T) {
	for open, metrics := range map[bool]int{false: 401, true: 200} {
		s, err := New(Config{Listen: ":0", OpenMetrics: open, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		defer s.listener.Close()
		for path, want := range map[string]int{"/metrics": metrics, base + "/actor/A/x/state": 401} {
			w := httptest.NewRecorder()
			if s.web.Handler.ServeHTTP(w, httptest.NewRequest("GET", path, nil)); w.Code != want {
				t.Errorf("%s with open metrics %t: got %d, want %d", path, open, w.Code, want)
			}
		}
	}
}

func TestEscapesInAPathDoNotChangeItsRight(t *testing.T) {
	site := accesstest.NewSite(t)
	s, err := New(Config{Listen: "127.0.0.1:0", Access: site.Config, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer s.listener.Close()
	h := s.checked(s.current.Load().handler)
	for role, want := range map[access.Role]int{access.Call: 200, access.Worker: 403} {
		token := site.Token(string(role), role)
		for _, path := range []string{"/metrics", "/%6Detrics"} {
			r := httptest.NewRequest("GET", path, nil)
			r.Header.Set("Authorization", "Bearer "+token)
			w := httptest.NewRecorder()
			if h.ServeHTTP(w, r); w.Code != want {
				t.Errorf("%s with the role %s: got %d, want %d", path, role, w.Code, want)
			}
		}
	}
}

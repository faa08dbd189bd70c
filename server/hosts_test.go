//go:build integration

package server

import (
	"errors"
	"net/http"
	"strings"
	"testing"
)

// TestServerRefusesUnknownHosts simulates a web page whose host name points to 127.0.0.1.
func TestServerRefusesUnknownHosts(t *testing.T) {
	config := memoryConfig(t)
	config.Hosts = []string{"given.example"}
	config.Access.Insecure = true
	s := startServer(t, config).waitReady()
	for host, want := range map[string]int{s.Addr(): 200, "given.example": 200, "rebound.example": 403} {
		for _, method := range []string{"POST /v1/entities/tally/a/add", "GET /openapi.json"} {
			method, path, _ := strings.Cut(method, " ")
			r, err := http.NewRequest(method, "http://"+s.Addr()+path, strings.NewReader("1"))
			if err != nil {
				t.Fatal(err)
			}
			r.Host = host
			response, err := http.DefaultClient.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			response.Body.Close()
			if response.StatusCode != want {
				t.Errorf("%s %s at %s: got %d, want %d", method, path, host, response.StatusCode, want)
			}
		}
	}
	if err := s.end(); err != nil {
		t.Error(err)
	}
	config.Hosts = []string{"http://given.example"}
	if _, err := New(config); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), "--host") {
		t.Errorf("got %v for a URL as host, want ErrInvalid that names --host", err)
	}
}

func TestOnlyALoopbackServerPostsToLoopbackByDefault(t *testing.T) {
	for listen, want := range map[string]bool{"": true, "[::1]:1": true, "localhost:1": true, ":1": false, "10.0.0.1:1": false} {
		if got := (Config{Listen: listen}).topics(noProgram{}).Loopback; got != want {
			t.Errorf("%s: got %v, want %v", listen, got, want)
		}
	}
}

package client

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// migratingServer has an entity of version 7, which a deployment migrates during the first wait for another version.
type migratingServer struct {
	state  int
	breaks bool // the deployment breaks the connection
}

func (s *migratingServer) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	if r.FormValue("version") != "7" {
		fmt.Fprintf(w, `{"version":7,"state":%d}`, s.state)
		return w.Result(), r.Context().Err()
	}
	s.state = 400
	if s.breaks {
		s.breaks = false
		return nil, io.ErrUnexpectedEOF
	}
	time.Sleep(waitMax)
	fmt.Fprint(w, `{"version":7,"state":null}`)
	return w.Result(), r.Context().Err()
}

// creatingServer breaks the first connection, and creates its entity during the next wait for it.
type creatingServer struct{ broke bool }

func (s *creatingServer) RoundTrip(r *http.Request) (*http.Response, error) {
	if !s.broke {
		s.broke = true
		return nil, io.ErrUnexpectedEOF
	}
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	if r.FormValue("version") == "0" {
		fmt.Fprint(w, `{"version":7,"state":4}`)
	} else {
		fmt.Fprint(w, `{"version":0,"state":null}`)
	}
	return w.Result(), nil
}

func TestWaitForANewEntityOutlastsABrokenConnection(t *testing.T) {
	c := HTTP("http://server", WithHTTPClient(&http.Client{Transport: new(creatingServer)}))
	reply, err := c.Invoke(t.Context(), Request{Operation: Next, Kind: "till", Key: "a"})
	if want := `{"version":7,"state":4}`; err != nil || string(reply.Body) != want {
		t.Errorf("got %s, %v, want %s", reply.Body, err, want)
	}
}

func TestWatcherGetsAMigratedStateOnce(t *testing.T) {
	for breaks, limit := range map[bool]time.Duration{true: waitMax / 2, false: 5 * waitMax} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			c := HTTP("http://server", WithHTTPClient(&http.Client{Transport: &migratingServer{state: 4, breaks: breaks}}))
			var got []string
			for reply, err := range Watch(ctx, c, Request{Operation: Next, Kind: "till", Key: "a", Version: AnyVersion}) {
				if err == nil {
					got = append(got, string(reply.Body))
				}
			}
			if want := []string{`{"version":7,"state":4}`, `{"version":7,"state":400}`}; !slices.Equal(got, want) {
				t.Errorf("with a broken connection %t: got %q, want %q", breaks, got, want)
			}
		})
	}
}

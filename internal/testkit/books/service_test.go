//go:build integration

package books

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/frames"
)

// The handlers give up as early as a user can make them.
const (
	manifest = `{"protocolMode":"REQUEST_RESPONSE","minProtocolVersion":7,"maxProtocolVersion":7,"services":[
		{"name":"Plain","ty":"SERVICE","handlers":[{%s}]}, {"name":"Object","ty":"VIRTUAL_OBJECT","handlers":[{%[1]s}]},
		{"name":"Shared","ty":"VIRTUAL_OBJECT","handlers":[{%[1]s,"ty":"SHARED"}]}, {"name":"Flow","ty":"WORKFLOW","handlers":[{%[1]s}]}]}`
	handlerOptions = `"name":%q,"retryPolicyMaxAttempts":1,"retryPolicyOnMaxAttempts":"KILL"`
)

// service is a scripted deployment, whose handlers are called take. At the host next, they are called renamed.
type service struct {
	mutex sync.Mutex
	behaviour
	invocations []string // in the order of their effects
	taken       []int    // their items
	crashes     int
}

type behaviour struct {
	down    bool
	status  int // of a proxy, in place of each answer
	renamed bool
	crashOn int // the number of an item
	takes   time.Duration
}

func (s *service) behave(b behaviour) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.behaviour = b
}

func (s *service) effects() (taken []int, crashes int) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return slices.Clone(s.taken), s.crashes
}

func (s *service) RoundTrip(r *http.Request) (*http.Response, error) {
	s.mutex.Lock()
	b := s.behaviour
	s.mutex.Unlock()
	name := "take"
	if b.renamed || r.URL.Host == "next" {
		name = "renamed"
	}
	w := httptest.NewRecorder()
	switch {
	case b.down:
		return nil, errors.New("connection refused")
	case b.status != 0:
		w.WriteHeader(b.status)
	case r.Method == http.MethodGet:
		fmt.Fprintf(w, manifest, fmt.Sprintf(handlerOptions, name))
	case path.Base(r.URL.Path) != name:
		w.WriteHeader(http.StatusNotFound)
	default:
		time.Sleep(b.takes)
		if err := s.take(r); err != nil {
			return nil, err
		}
		var m frames.Message
		w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
		_, _ = w.Write(frames.Append(nil, frames.Frame{Type: frames.TypeOutput, Body: m.Bytes(14, m.Text(1, "null"))}, frames.Frame{Type: frames.TypeEnd}))
	}
	return w.Result(), nil
}

// take notes one effect for each invocation, however many attempts it has.
func (s *service) take(r *http.Request) error {
	body, _ := io.ReadAll(r.Body)
	replay, _ := frames.Split(body)
	input, err := frames.Decode(frames.Frame{Type: frames.TypeOutput, Body: replay[1].Body}) // both have their value in field 14
	if err != nil {
		return err
	}
	var it item
	if err := json.Unmarshal(input.Value, &it); err != nil {
		return err
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if it.Number == s.crashOn {
		s.crashes++
		return io.ErrUnexpectedEOF
	}
	if id := r.Header.Get("X-Restate-Invocation-Id"); !slices.Contains(s.invocations, id) {
		s.invocations = append(s.invocations, id)
		s.taken = append(s.taken, it.Number)
	}
	return nil
}

//go:build integration

package server

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/host"
)

// Goal: a server with a full disk or a failed one behaves as in the guide for operators.
// Method: a real node on a host in memory, whose log the test can fill or break.

// TestFullDiskRefusesUpdatesAndServesReads also checks that updates work again when the disk
// has space.
func TestFullDiskRefusesUpdatesAndServesReads(t *testing.T) {
	disk := &brittleHost{Host: openMemory(t)}
	s := startServer(t, Config{Host: disk}).waitReady()
	const entity = "/v1/entities/tally/a"
	s.expect("POST", entity+"/add", "40", 200, "40")
	_, submitted := s.ask("POST", entity+"/add/send", "1")
	id := submitted[len(`{"invocation_id":"`) : len(submitted)-len(`"}`)]

	s.expectMetric("holdfast_log_full", 0)
	disk.full.Store(true)
	s.expectMetric("holdfast_log_full", 1)
	for _, request := range [][3]string{{"POST", entity + "/add", "1"}, {"POST", entity + "/add/send", "1"}, {"DELETE", entity, ""}} {
		status, body := s.ask(request[0], request[1], request[2])
		if status != 429 || !strings.Contains(body, `"code":"resource_exhausted"`) || !strings.Contains(body, "0 bytes are free; reads are possible") {
			t.Errorf("%s: got %d %s, want 429 resource_exhausted", request, status, body)
		}
	}
	s.expect("GET", "/v1/invocations/"+id+"?wait=10s", "", 200, "") // admitted requests are finished
	s.expect("POST", entity+"/get", "", 200, "41")
	s.expect("POST", entity+"/get?peek=true", "", 200, "41")
	s.expect("GET", entity, "", 200, "")
	s.expect("GET", "/v1/entities/tally", "", 200, `{"entities":["a"],"next":""}`)
	for _, path := range []string{"/readyz", "/healthz", "/metrics", "/v1/parked", "/v1/dead-letters"} {
		s.expect("GET", path, "", 200, "")
	}

	disk.full.Store(false)
	s.expect("POST", entity+"/add", "1", 200, "42")
	if err := s.end(); err != nil {
		t.Errorf("Run: %v", err)
	}
}

// TestRunReturnsTheErrorOfABrokenDisk also checks that the interrupted update gets the error
// unavailable.
func TestRunReturnsTheErrorOfABrokenDisk(t *testing.T) {
	disk := &brittleHost{Host: openMemory(t)}
	s := startServer(t, Config{Host: disk}).waitReady()
	s.expect("POST", "/v1/entities/tally/a/add", "40", 200, "40")
	disk.broken.Store(true)
	s.expect("POST", "/v1/entities/tally/a/add", "1", http.StatusServiceUnavailable, "")
	err := s.wait()
	if !errors.Is(err, ErrPoisoned) || !errors.Is(err, host.ErrPoisoned) || !strings.Contains(err.Error(), "check the disk, then start again") {
		t.Errorf("got %v, want ErrPoisoned with advice", err)
	}
}

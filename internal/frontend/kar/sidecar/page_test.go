package sidecar_test

import (
	"testing"

	"github.com/holdfast-io/holdfast/server"
)

// A page in a browser on this machine neither writes state nor calls a service, not even
// with GET.
func TestWebPagesReachNoActor(t *testing.T) {
	p := newRig(t, server.KARConfig{}).join(restApp())
	page := []string{"Origin: https://elsewhere.example", "Sec-Fetch-Site: cross-site", "Sec-Fetch-Mode: no-cors"}
	link := []string{"Sec-Fetch-Site: cross-site", "Sec-Fetch-Mode: navigate", "Sec-Fetch-Dest: document"}
	for _, c := range []struct {
		method, path string
		headers      []string
	}{
		{"POST", "/kar/v1/actor/A/x/state", page},
		{"PUT", "/kar/v1/actor/A/x/state/k", page},
		{"OPTIONS", "/kar/v1/service/svc/call/p", page},
		{"GET", "/kar/v1/service/svc/call/p", page},
		{"GET", "/kar/v1/service/svc/call/p", link},
	} {
		if got := p.ask(c.method, c.path, "{}", c.headers...); got.status != 403 {
			t.Errorf("%s %s by a page: got %d %s, want 403", c.method, c.path, got.status, got.body)
		}
	}
	if got := p.ask("GET", "/kar/v1/actor/A/x/state/k", ""); got.status != 404 {
		t.Errorf("the state is %d %s, want 404", got.status, got.body)
	}
}

package sidecar_test

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/kar/sidecar"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: a tell that was answered with 202 is delivered as soon as a process accepts it,
// and is a dead letter if it fails. Method: tells wait longer than all timeouts. A call that
// is made after them, and times out, is the proof of that.

// impatient sets all timeouts to 100 ms.
func impatient(c *sidecar.Config) {
	c.BusyTimeout, c.StartWithin = 100*time.Millisecond, 100*time.Millisecond
}

func counting() *app {
	return &app{methods: map[string]method{"add": func(c *call) any { return c.add("n") }, "die": func(*call) any { return breakOff() }}}
}

func TestTellsWaitBehindAnInvocationInQuarantine(t *testing.T) {
	t.Parallel()
	r := newRig(t, server.KARConfig{AttemptsMax: 1})
	p := r.join(counting(), impatient)
	c, err := sidecar.Call(t.Context(), sidecar.CallerConfig{App: "app", Server: r.address, Wait: patience, Logger: discard})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	want(t, p.invoke("x", "die", "[]", "Pragma: async"), 202, "text/plain", "OK")
	for range 3 {
		want(t, p.invoke("x", "add", "[]", "Pragma: async"), 202, "text/plain", "OK")
	}
	livetest.Eventually(t, "the invocation is in quarantine", func() bool { return quarantined(t, c) != "" })
	if got := p.invoke("x", "add", "[]"); got.status != 500 || !strings.Contains(got.body, "timed out") {
		t.Errorf("got %v, want a call that times out", got)
	}
	decide(t, c, quarantined(t, c), false)
	livetest.Eventually(t, "all tells are delivered", func() bool { return p.ask("GET", "/kar/v1/actor/A/x/state", "").body == `{"n":3}` })
	livetest.Eventually(t, "the log reports the dropped tell", func() bool { return r.logged("dead letter", "/die of A[x]: ", "given up") })
}

func TestTellThatFailsIsADeadLetter(t *testing.T) {
	r := newRig(t, server.KARConfig{})
	var mended atomic.Bool
	p := r.join(&app{methods: map[string]method{"fail": func(c *call) any {
		if mended.Load() {
			c.set("got", string(c.body))
			return nil
		}
		return errors.New("kaboom")
	}}})
	want(t, p.invoke("x", "fail", "[7]", "Pragma: async"), 202, "text/plain", "OK")
	id := r.awaitLetter("/fail of A[x]: exception: kaboom")
	r.restart()
	mended.Store(true)
	r.operate(http.MethodPost, "/v1/dead-letters/"+id+"/redeliver")
	livetest.Eventually(t, "the tell is delivered again", func() bool { return p.ask("GET", "/kar/v1/actor/A/x/state", "").body == `{"got":[7]}` })
	want(t, p.invoke("x", "none", "[]", "Pragma: async"), 202, "text/plain", "OK")
	r.awaitLetter("/none of A[x]: status 404: no method none")
	mended.Store(false)
	want(t, p.invoke("x", "fail", "["+strings.Repeat(" ", 7<<20)+"]", "Pragma: async"), 202, "text/plain", "OK")
	r.awaitLetter("cannot be redelivered")
}

// operate returns the body of the server's answer to a request.
func (r *rig) operate(method, path string) []byte {
	request, _ := http.NewRequestWithContext(r.t.Context(), method, "http://"+r.address+path, nil)
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		r.t.Fatal(err)
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return body
}

// awaitLetter returns the id of a dead letter whose reason has a text.
func (r *rig) awaitLetter(text string) (id string) {
	livetest.Eventually(r.t, "a dead letter has "+text, func() bool {
		var page struct {
			Letters []struct{ ID, Reason string } `json:"dead_letters"`
		}
		_ = json.Unmarshal(r.operate(http.MethodGet, "/v1/dead-letters"), &page)
		for _, d := range page.Letters {
			if strings.Contains(d.Reason, text) {
				id = d.ID
			}
		}
		return id != ""
	})
	return id
}

// logged reports whether a line of the log has all texts.
func (r *rig) logged(texts ...string) bool {
	for line := range strings.Lines(r.log.String()) {
		all := true
		for _, text := range texts {
			all = all && strings.Contains(line, text)
		}
		if all {
			return true
		}
	}
	return false
}

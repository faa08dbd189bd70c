//go:build integration

package server

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// again kills the process and starts another one with the same data.
func (m *mortal) again(dir string) *mortal {
	m.t.Helper()
	m.Kill()
	return startMortal(m.t.(*testing.T), dir)
}

// TestMachineSurvivesCrashes also checks deferred and ignored messages.
func TestMachineSurvivesCrashes(t *testing.T) {
	const path = "/v1/entities/gate/north"
	dir := t.TempDir()
	m := startMortal(t, dir)
	shows := func(what string) {
		t.Helper()
		livetest.Eventually(t, what, func() bool {
			_, state := m.ask("GET", path, "")
			return strings.Contains(state, `"state":`+what)
		})
	}
	status, refusal := m.ask("POST", path+"/pass", `"ann"`)
	if status != 400 || !strings.Contains(refusal, "pass is a message of machine gate, which has no reply: send it") {
		t.Errorf("a call: got %d %s", status, refusal)
	}
	for _, name := range []string{`"ann"`, `"bob"`, `"cyd"`} {
		m.expect("POST", path+"/pass/send", name, 202, "")
	}
	shows(`{"stack":["closed"],"data":{"Passed":null}}`)
	m = m.again(dir)
	shows(`{"stack":["closed"],"data":{"Passed":null}}`)
	m.expect("POST", path+"/ring/send", "", 202, "") // a dead letter in this state
	m.expect("POST", path+"/open/send", "", 202, "")
	shows(`{"stack":["opened"],"data":{"Passed":["ann","bob","cyd"]}}`)
	m = m.again(dir)
	shows(`{"stack":["opened"],"data":{"Passed":["ann","bob","cyd"]}}`)
	m.expect("POST", path+"/ring/send", "", 202, "") // ignored in this state
	_, letters := m.ask("GET", "/v1/dead-letters", "")
	for _, part := range []string{`"handler":"ring"`, "machine gate has no reaction to ring in state [closed]", `"state":{"stack":["closed"],"data":{"Passed":null}}`} {
		if strings.Count(letters, part) == 0 {
			t.Errorf("dead letters without %q: %s", part, letters)
		}
	}
	if strings.Count(letters, `"id"`) != 1 {
		t.Errorf("want one dead letter: %s", letters)
	}
	m.expect("POST", path+"/end/send", "", 202, "")
	livetest.Eventually(t, "the machine has halted", func() bool { status, _ := m.ask("GET", path, ""); return status == 404 })
}

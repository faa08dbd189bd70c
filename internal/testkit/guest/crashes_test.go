//go:build integration && linux

package guest

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// crashes is a single server with a new project's values, in which one job exceeds the pod's memory beside three others.
type crashes struct {
	cluster
	server endpoint

	// testPause sets these when it has reached its end.
	pause           *answer.CrashPause
	restartsAtPause int
	delaysAtPause   []string
}

var neighbours = []string{"first", "second", "third"}

const culprit = "culprit"

func (c *crashes) container(t *testing.T) container {
	return c.pods(t, "crashes", "")[0].container("holdfast")
}

// delays lists the different delays with which the kubelet has held back a restart of the server. It fails if there are none.
func (c *crashes) delays(t *testing.T) []string {
	return strings.Fields(c.guest.run(t, `journalctl --unit=kubelet --output=cat | grep -F crashes/shop-0 | grep -oP 'back-off \K\w+' | sort -u`))
}

// currentPause returns nil if the server has no pause, or does not answer.
func (c *crashes) currentPause(t *testing.T) *answer.CrashPause {
	body, err := c.server.request(t, http.MethodGet, "/v1/overview", "", "")
	if err != nil {
		return nil
	}
	var overview answer.Overview
	must(t, json.Unmarshal([]byte(body), &overview))
	return overview.CrashPause
}

func (c *crashes) testPause(t *testing.T) {
	defer c.explain(t, "crashes")
	c.prepareRelease(t, "crashes")
	c.helm(t, "crashes", "shop", projectValues(t))
	c.server = c.dial(t, "crashes", "shop", "7070")
	c.server.wantLogin(t, "/v1/whoami")
	for _, id := range neighbours {
		c.server.begin(t, c.witness, id, job{})
	}
	c.server.begin(t, c.witness, culprit, job{MiB: hungryMiB})

	c.witness.release(culprit)
	var pause *answer.CrashPause
	await(t, "all four attempts wait in a pause", func() bool {
		pause = c.currentPause(t)
		return pause != nil && pause.Attempts == 4
	})

	// The server counts only the crashes that find attempts in progress, so the kubelet may count one more.
	last := c.container(t)
	if last.RestartCount < 4 || last.RestartCount > 5 {
		t.Errorf("got %d restarts, want 4 or 5", last.RestartCount)
	}
	want(t, "the reason of the last restart", last.LastState.Terminated.Reason, "OOMKilled")
	if suspect := (answer.Suspect{Kind: "job", Key: culprit, Workflow: true, Activity: "work"}); !slices.Contains(pause.Suspects, suspect) {
		t.Errorf("got the suspects %+v, want %+v among them", pause.Suspects, suspect)
	}

	// The server runs new work, but none of the earlier attempts.
	before := map[string]int{}
	for _, id := range append([]string{culprit}, neighbours...) {
		before[id] = c.witness.attempts(id)
	}
	c.witness.release("new")
	c.server.begin(t, c.witness, "new", job{})
	c.server.wantResult(t, c.witness, "new", 1)
	for id, attempts := range before {
		want(t, "the attempts of "+id, c.witness.attempts(id), attempts)
	}

	// After the pause, the neighbours may finish, and the culprit may crash the server once more.
	c.witness.releaseUpTo(culprit, before[culprit]+1)
	c.witness.release(neighbours...)
	c.pause = pause
	c.restartsAtPause = last.RestartCount
	c.delaysAtPause = c.delays(t)
	t.Logf("%d restarts, with the delays %q", c.restartsAtPause, c.delaysAtPause)
}

func (c *crashes) testAfterPause(t *testing.T) {
	defer c.explain(t, "crashes")
	time.Sleep(time.Until(c.pause.Until))

	await(t, "the server is back from its next crash", func() bool {
		return c.container(t).RestartCount > c.restartsAtPause && c.pods(t, "crashes", "")[0].isReady()
	})

	want(t, "the reason of that restart", c.container(t).LastState.Terminated.Reason, "OOMKilled")

	// Had the kubelet remembered the earlier crashes, it would have doubled its delay again.
	if delays := c.delays(t); !slices.Equal(delays, c.delaysAtPause) {
		t.Errorf("got the kubelet's delays %q, want only those from before the pause: %q", delays, c.delaysAtPause)
	}

	// The first crash counts against no input, so five are too few for a quarantine.
	must(t, jobs.Terminate(c.server.with(t), culprit))
	for _, id := range neighbours {
		_, err := jobs.Result(c.server.with(t), id)
		must(t, err)
	}
	want(t, "the restarts", c.container(t).RestartCount, c.restartsAtPause+1)
}

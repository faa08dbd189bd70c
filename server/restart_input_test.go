//go:build integration

package server

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
)

func doesNothing[In any](name string) holdfast.Part {
	return holdfast.NewWorkflow[In, bool](name).Handle(func(*holdfast.WorkflowContext, In) (bool, error) { return true, nil })
}

func TestRestartTakesOptionsInItsBodyAsInputOnlyIfTheWorkflowKnowsThem(t *testing.T) {
	type rehearsal struct {
		DryRun bool `json:"dry_run"`
	}
	config := memoryConfig(t)
	config.App = holdfast.NewApp("inputs", doesNothing[payable]("plain"), doesNothing[rehearsal]("declared"),
		doesNothing[map[string]any]("open"), doesNothing[holdfast.Void]("void"))
	s := startServer(t, config).waitReady()
	remote := client.HTTP("http://" + s.Addr())
	start := func(name, id, input string) {
		if _, err := remote.Invoke(t.Context(), client.Request{Operation: client.Start, Kind: name, Key: id, Body: []byte(input)}); err != nil {
			t.Fatal(err)
		}
	}
	for n, c := range []struct {
		name, first, query, body string
		restarts                 bool
	}{
		{"plain", `{}`, "", `{"dry_run":true}`, false},
		{"plain", `{}`, "", `{"customer":"a","dryRun":"yes"}`, false},
		{"plain", `{}`, "", `{"from":"failed","force":true}`, false},
		{"plain", `{}`, "", `{"from":"failed","reason":"x"}`, false},
		{"plain", `{}`, "", `{"from":"failed","note":"x"}`, false},
		{"plain", `{}`, "", `{"children":true}`, false},
		{"open", `{"reason":"a"}`, "", `{"from":"failed","reason":"x"}`, false},
		{"open", `{"a":1}`, "", `{"reason":"x"}`, true},
		{"plain", `{}`, "?dry_run=true", `{"from":"failed"}`, false},
		{"plain", `{}`, "", `{"customer":"a","from":"Paris","dry_run":false}`, true},
		{"plain", `{}`, "?dry_run=false", `{"dry_run":true}`, true},
		{"declared", `{}`, "", `{"dry_run":true}`, true},
		{"open", `{"a":1}`, "", `{"dry_run":true}`, false},
		{"open", `{"dry_run":false}`, "", `{"dry_run":true}`, true},
		{"void", ``, "", `{"dry_run":true}`, false},
	} {
		id := fmt.Sprint(n)
		start(c.name, id, c.first)
		status, text, count := http.StatusBadRequest, "put options into the query", 1
		if c.restarts {
			status, text, count = http.StatusAccepted, "", 2
		}
		s.says("POST", "/v1/workflows/"+c.name+"/"+id+"/restart"+c.query, c.body, status, text)
		s.says("GET", "/v1/workflows/"+c.name+"/"+id, "", http.StatusOK, fmt.Sprint(`"run_count":`, count))
	}
	start("open", "typed", `{}`)
	if _, err := remote.Invoke(t.Context(), client.Request{Operation: client.Restart, Kind: "open", Key: "typed", Body: []byte(`{"dry_run":true}`)}); err != nil {
		t.Errorf("the input of a Go client: got %v, want a restart", err)
	}
	endAll(t, s)
}

func TestDryRestartChecksTheNewInputAsTheRestartDoes(t *testing.T) {
	config := memoryConfig(t)
	config.App = holdfast.NewApp("inputs", doesNothing[payable]("plain"))
	s := startServer(t, config).waitReady()
	s.says("POST", "/v1/workflows/plain/a", `{}`, http.StatusAccepted, "")
	for _, dry := range []string{"true", "false"} {
		s.says("POST", "/v1/workflows/plain/a/restart?dry_run="+dry, `{"customer":5}`, http.StatusBadRequest, "customer")
		s.says("POST", "/v1/workflows/plain/a/restart?from=1&dry_run="+dry, `{"customer":"b"}`, http.StatusConflict, "keeps the input")
	}
	s.says("POST", "/v1/workflows/plain/a/restart?dry_run=true", `{"customer":"b"}`, http.StatusOK, `"dry_run":true`)
	s.says("GET", "/v1/workflows/plain/a", "", http.StatusOK, `"run_count":1`)
	endAll(t, s)
}

func TestReplacedRunIsNotShownAsRestarted(t *testing.T) {
	config := memoryConfig(t)
	config.App = holdfast.NewApp("inputs", doesNothing[int]("count"))
	s := startServer(t, config).waitReady()
	s.says("POST", "/v1/workflows/count/a", "1", http.StatusAccepted, "")
	s.says("POST", "/v1/workflows/count/a?on_conflict=replace", "2", http.StatusAccepted, "")
	s.answerWith("workflows/count/a", `"status":"completed"`)
	s.says("POST", "/v1/workflows/count/a/restart", "", http.StatusAccepted, "")
	s.says("GET", "/v1/workflows/count/a/runs", "", http.StatusOK, `"restarted":{"replaced":true}},`)
	s.says("GET", "/v1/workflows/count/a/runs", "", http.StatusOK, `"restarted":{}}]`)
	endAll(t, s)
}

//go:build integration

package server

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// indiscreet is an application whose errors contain a secret.
func indiscreet() *holdfast.App {
	const secret = "password hunter2"
	fail := func(how string) error {
		switch how {
		case "panic":
			panic(secret)
		case "joined":
			return errors.Join(errTooMuch, errors.New(secret))
		case "coded":
			return errTooMuch.Withf("more than 1000")
		}
		return errors.New(secret)
	}
	jars, run := holdfast.NewEntity[tally]("jar"), holdfast.NewWorkflow[string, holdfast.Void]("leak")
	spill := holdfast.NewActivity[string, holdfast.Void]("spill")
	return holdfast.NewApp("indiscreet",
		holdfast.NewUpdate[string, holdfast.Void](jars, "leak").Handle(func(_ *holdfast.UpdateContext[tally], how string) (holdfast.Void, error) {
			return holdfast.Void{}, fail(how)
		}),
		spill.Handle(func(_ context.Context, how string) (holdfast.Void, error) { return holdfast.Void{}, fail(how) }),
		run.Handle(func(ctx *holdfast.WorkflowContext, how string) (holdfast.Void, error) {
			if how == "conflict" {
				_, _ = run.Call(ctx, "child", "hunter2") // it fails
				return run.Call(ctx, "child", "other")
			}
			if how == "activity" {
				return spill.Call(ctx, "plain")
			}
			return holdfast.Void{}, fail(how)
		}))
}

var errorID = regexp.MustCompile(`error_id ([0-9a-f]{16})`)

// TestTextsOfFailuresAreOnlyInTheLog checks every answer that can have the error of a handler.
func TestTextsOfFailuresAreOnlyInTheLog(t *testing.T) {
	for _, verbose := range []bool{false, true} {
		config := memoryConfig(t)
		config.App, config.VerboseErrors = indiscreet(), &verbose
		var log bytes.Buffer
		s := startServer(t, config, func(s *Server) { s.config.Logger = slog.New(slog.NewTextHandler(&log, nil)) }).waitReady()
		var answers []string
		ask := func(method, path, body string) {
			_, answer := s.ask(method, path, body)
			answers = append(answers, answer)
		}
		ask("POST", "/v1/entities/jar/a/leak", `"panic"`)
		ask("POST", "/v1/entities/jar/a/leak", `"plain"`)
		ask("POST", "/v1/entities/jar/a/leak", `"joined"`)
		ask("POST", "/v1/workflows/leak/plain?wait=30s", `"plain"`)
		ask("GET", "/v1/workflows/leak/plain", "")
		ask("POST", "/v1/workflows/leak/conflict?wait=30s", `"conflict"`) // the error quotes the first input of its child
		s.ask("POST", "/v1/workflows/leak/panic", `"panic"`)
		for until := time.Now().Add(30 * time.Second); time.Now().Before(until); { // the run is parked after its panic
			if _, answer := s.ask("GET", "/v1/workflows/leak/panic", ""); strings.Contains(answer, `"parked"`) {
				answers = append(answers, answer)
				break
			}
		}
		s.ask("POST", "/v1/workflows/leak/activity", `"activity"`)
		answers = append(answers, s.eventually("/v1/workflows/leak/activity", `"last_error"`))
		if _, got := s.ask("POST", "/v1/entities/jar/a/leak", `"coded"`); !strings.Contains(got, "more than 1000") {
			t.Errorf("verbose %t: an error with a code: got %s, want its text", verbose, got)
		}
		if err := s.end(); err != nil {
			t.Error(err)
		}
		if len(answers) != 8 {
			t.Errorf("got %d answers, want 8: the run was not parked", len(answers))
		}
		for _, answer := range answers {
			if strings.Contains(answer, "hunter2") != verbose {
				t.Errorf("verbose %t: got %s", verbose, answer)
			}
			id := errorID.FindStringSubmatch(answer)
			if !verbose && (id == nil || strings.Count(log.String(), "error_id="+id[1]) != 1) {
				t.Errorf("got %s, want an error_id that the log has once:\n%s", answer, log.String())
			}
		}
	}
}

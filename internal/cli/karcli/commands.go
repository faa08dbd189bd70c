package karcli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/base/unread"
	"github.com/holdfast-io/holdfast/internal/cli/runner"
	"github.com/holdfast-io/holdfast/internal/frontend/kar"
	"github.com/holdfast-io/holdfast/internal/frontend/kar/sidecar"
	"github.com/holdfast-io/holdfast/internal/msg/remote"
	"github.com/holdfast-io/holdfast/internal/node/session"
)

func getFlags(s *settings) {
	s.set.Var(spelling.NewFolded(&s.subject, "actors"), "s", "`subject`: actors, sidecars, or waiting for the invocations that wait for a process")
	s.set.BoolVar(&s.memoryResident, "mr", false, "only actors that are active in a process")
	s.set.StringVar(&s.kind, "t", "", "only actors of this `type`")
	s.set.StringVar(&s.id, "i", "", "print the state of the actor with this `id` and the type of -t")
	s.set.Var(spelling.NewFolded(&s.output, ""), "o", "`format` of the output: json, or empty for text")
}

func restFlags(s *settings) {
	s.set.StringVar(&s.contentType, "content_type", "application/json", "content `type` of the body")
	s.set.DurationVar(&s.missing, "missing_component_timeout", 2*time.Minute, timeoutHelp)
}

// withCaller connects to the server, calls do, and disconnects. It returns the exit code.
func (s *settings) withCaller(ctx context.Context, do func(ctx context.Context, c *sidecar.Caller) int) int {
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	c, err := sidecar.Call(ctx, sidecar.CallerConfig{App: s.app, Server: s.server, Login: s.login, Wait: runner.ConnectWait, Logger: s.logger()})
	if errors.Is(err, session.ErrRefused) {
		return s.fail("kar: %v", err)
	}
	if err != nil {
		return s.fail("kar: %v", runner.NoServer(s.server, err))
	}
	defer c.Close()
	return do(ctx, c)
}

// request makes a request and prints its error.
func (s *settings) request(ctx context.Context, c *sidecar.Caller, r *remote.Request) (*remote.Answer, bool) {
	r.Target.App = s.app
	a, err := c.DoRequest(ctx, r)
	if err != nil {
		s.fail("kar: %v", err)
		return nil, false
	}
	if a.Result.Failure != "" {
		s.fail("kar: %s", a.Result.Failure)
		return nil, false
	}
	return a, true
}

func get(ctx context.Context, s *settings) int {
	r := &remote.Request{Kind: remote.RequestInstances, Target: remote.Target{Type: s.kind}}
	sidecars := s.subject == "sidecar" || s.subject == "sidecars"
	switch {
	case s.id != "" && s.kind == "":
		return s.usageError("-t is missing: -i needs the type of the actor")
	case s.id != "":
		return s.getState(ctx)
	case sidecars:
		r.Kind = remote.RequestSidecars
	case s.subject == remote.AllWaiting:
		r.Kind, r.Name = remote.RequestQuarantined, remote.AllWaiting
	case s.subject != "actor" && s.subject != "actors":
		return s.usageError("-s %q: want actors or sidecars, or waiting", s.subject)
	case s.memoryResident:
		r.Kind = remote.RequestActors
	}
	return s.withCaller(ctx, func(ctx context.Context, c *sidecar.Caller) int {
		a, ok := s.request(ctx, c, r)
		if !ok {
			return exitFailed
		}
		if s.output == "json" {
			fmt.Fprintf(s.process.Stdout, "%s\n", a.Result.Body)
			return 0
		}
		if sidecars {
			return s.printSidecars(a.Result.Body)
		}
		if r.Kind == remote.RequestQuarantined {
			return s.printWaiting(a.Result.Body)
		}
		return s.printActors(a.Result.Body)
	})
}

func (s *settings) printActors(body []byte) int {
	var byType map[string][]string
	if err := json.Unmarshal(body, &byType); err != nil {
		return s.fail("kar: %v", err)
	}
	for _, kind := range sorted(byType) {
		fmt.Fprintf(s.process.Stdout, "%s: [%s]\n", kind, strings.Join(byType[kind], ", "))
	}
	return 0
}

func (s *settings) printSidecars(body []byte) int {
	var byName map[string]struct {
		Port             int
		Actors, Services []string
	}
	if err := json.Unmarshal(body, &byName); err != nil {
		return s.fail("kar: %v", err)
	}
	for _, name := range sorted(byName) {
		v := byName[name]
		fmt.Fprintf(s.process.Stdout, "%s: port %d, actors [%s], services [%s]\n", name, v.Port, strings.Join(v.Actors, ", "), strings.Join(v.Services, ", "))
	}
	return 0
}

func (s *settings) printWaiting(body []byte) int {
	var list []struct {
		Request, Target, Path, Reason string
		Since                         time.Time
	}
	if err := json.Unmarshal(body, &list); err != nil {
		return s.fail("kar: %v", err)
	}
	for _, w := range list {
		fmt.Fprintf(s.process.Stdout, "%q %q (%q) waits since %s: %s\n", w.Target, w.Path, w.Request, w.Since.Format(time.RFC3339), w.Reason)
	}
	return 0
}

func sorted[V any](m map[string]V) (keys []string) {
	for key := range m {
		keys = append(keys, key)
	}
	slices.Sort(keys)
	return keys
}

// getState prints the state of one actor.
func (s *settings) getState(ctx context.Context) int {
	return s.withCaller(ctx, func(ctx context.Context, c *sidecar.Caller) int {
		body, err := c.State(ctx, remote.Target{App: s.app, Type: s.kind, ID: s.id})
		if err != nil {
			return s.fail("kar: %v", err)
		}
		fmt.Fprintf(s.process.Stdout, "%s\n", body)
		return 0
	})
}

// invoke calls a method. An argument that is not valid JSON becomes a string.
func invoke(ctx context.Context, s *settings) int {
	if s.set.NArg() < 3 {
		return s.usageError("want TYPE ID METHOD [ARGUMENTS...]")
	}
	arguments := []json.RawMessage{}
	for _, text := range s.set.Args()[3:] {
		if !json.Valid([]byte(text)) {
			quoted, _ := json.Marshal(text) // a string always has a JSON form
			text = string(quoted)
		}
		arguments = append(arguments, json.RawMessage(text))
	}
	body, _ := json.Marshal(arguments) // the arguments are valid JSON
	i := remote.Invocation{
		Kind: remote.InvocationCall, Target: remote.Target{App: s.app, Type: s.set.Arg(0), ID: s.set.Arg(1)}, Path: "/" + s.set.Arg(2),
		ContentType: kar.ContentType, Body: body, BusyTimeout: max(s.busy, 0), StartWithin: max(s.missing, 0),
	}
	return s.withCaller(ctx, func(ctx context.Context, c *sidecar.Caller) int {
		r, err := c.Invoke(ctx, &i)
		if err != nil {
			return s.fail("kar: %v", err)
		}
		return s.printResult(r)
	})
}

// printResult prints the result of a method and returns the exit code.
func (s *settings) printResult(r *remote.Result) int {
	var v struct {
		Value   json.RawMessage
		Error   bool
		Message string
		Stack   string
	}
	switch {
	case r.Failure != "":
		return s.fail("failed to send message: %s", r.Failure)
	case r.Status == http.StatusNoContent:
		fmt.Fprintln(s.process.Stdout, "Method completed normally with void result.")
		return 0
	case r.Status >= 300:
		return s.fail("HTTP status %d: %s", r.Status, r.Body)
	case json.Unmarshal(r.Body, &v) != nil:
		fmt.Fprintf(s.process.Stdout, "Method result: %s\n", r.Body)
	case v.Error:
		fmt.Fprintf(s.process.Stderr, "Exception raised: %s\n%s\n", v.Message, v.Stack) // the whole stack
		return exitFailed
	default:
		fmt.Fprintf(s.process.Stdout, "Method result: %s\n", v.Value)
	}
	return 0
}

// rest calls a service.
func rest(ctx context.Context, s *settings) int {
	if n := s.set.NArg(); n < 3 || n > 4 {
		return s.usageError("want METHOD SERVICE PATH [BODY]")
	}
	path := s.set.Arg(2)
	if !strings.HasPrefix(path, "/") {
		path = "/" + path
	}
	i := remote.Invocation{
		Kind: remote.InvocationCall, Target: remote.Target{App: s.app, Type: s.set.Arg(1)}, Method: strings.ToUpper(s.set.Arg(0)), Path: path,
		ContentType: s.contentType, Body: []byte(s.set.Arg(3)), StartWithin: max(s.missing, 0),
	}
	return s.withCaller(ctx, func(ctx context.Context, c *sidecar.Caller) int {
		r, err := c.Invoke(ctx, &i)
		switch {
		case err != nil:
			return s.fail("kar: %v", err)
		case r.Failure != "":
			return s.fail("failed to send message: %s", r.Failure)
		case r.Status != http.StatusOK:
			return s.fail("HTTP status %d: %s", r.Status, r.Body)
		}
		fmt.Fprintf(s.process.Stdout, "%s\n", r.Body)
		return 0
	})
}

// quarantine lists the invocations in quarantine, or releases or drops one.
func quarantine(ctx context.Context, s *settings) int {
	action, request := s.set.Arg(0), s.set.Arg(1)
	r := &remote.Request{Kind: remote.RequestQuarantined, Name: request}
	switch {
	case action == "" || action == "list":
		r.Name = ""
	case (action == "release" || action == "drop") && request == "":
		return s.usageError("%s: the request is missing: see 'holdfast kar quarantine list'", action)
	case action == "release":
		r.Kind = remote.RequestRelease
	case action == "drop":
		r.Kind = remote.RequestDrop
	default:
		return s.usageError("unknown action %q: want list, release or drop", action)
	}
	if r.Kind != remote.RequestQuarantined {
		if code := s.refuseUnread(2); code != 0 {
			return code
		}
	}
	return s.withCaller(ctx, func(ctx context.Context, c *sidecar.Caller) int {
		a, ok := s.request(ctx, c, r)
		switch {
		case !ok:
			return exitFailed
		case r.Kind == remote.RequestQuarantined:
			fmt.Fprintf(s.process.Stdout, "%s\n", a.Result.Body)
		case !a.Found:
			return s.fail("kar: request %s is not in quarantine", request)
		}
		return 0
	})
}

func purge(ctx context.Context, s *settings) int {
	return s.deleteAll(ctx, remote.RequestPurge, "entities")
}

func drain(ctx context.Context, s *settings) int {
	return s.deleteAll(ctx, remote.RequestDrain, "invocations")
}

func (s *settings) deleteAll(ctx context.Context, kind remote.RequestKind, what string) int {
	if code := s.refuseUnread(0); code != 0 {
		return code
	}
	return s.withCaller(ctx, func(ctx context.Context, c *sidecar.Caller) int {
		a, ok := s.request(ctx, c, &remote.Request{Kind: kind})
		if !ok {
			return exitFailed
		}
		fmt.Fprintf(s.process.Stdout, "deleted %d %s of application %s\n", a.Count, what, s.app)
		return 0
	})
}

// refuseUnread reports the parts of the command line that a destructive command with a number of arguments
// would ignore. It returns 0 if there are none.
func (s *settings) refuseUnread(arguments int) (code int) {
	if s.set.NArg() > arguments {
		return s.usageError("unexpected argument %.100q: options come first; nothing was changed", s.set.Arg(arguments))
	}
	if slices.Contains(unread.RepeatedFlags(s.set, s.process.Arguments[1:]), "app") {
		return s.usageError("-app is given twice, with different values: give it once; nothing was changed")
	}
	return 0
}

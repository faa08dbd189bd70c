//go:build integration

package model

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/internal/testkit/model/history"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the program and the clients of the cases about requests.

// query is the input of a request.
type query struct {
	Key   string
	Other bool
}

var (
	counterFlow = holdfast.NewWorkflow[task, int]("counter")
	inquiry     = holdfast.NewRequest[query, string](counterFlow, "inquiry")
	errand      = holdfast.NewActivity[task, int]("errand", holdfast.WithCodec(holdfast.PlainJSON())) // the codec changes no law
)

// servingMax exceeds the time of the longest generated run.
const servingMax = 10 * time.Minute

type requestSite struct {
	*site

	mu       sync.Mutex
	observed []history.Exchange
	waiting  []*script.Node // the callers without an answer
	retried  bool           // no activity refuses any more
}

// Goal: requests keep the promises of the guide, for any program. Method: as for the other families.
func TestGeneratedCasesAboutRequestsKeepThePromisesOfTheGuide(t *testing.T) {
	t.Parallel()
	count, seed := cmp.Or(*cases, fulltest.Count(60, 1500)), max(*first, 1)
	if *cases > 0 && *first == 0 {
		seed = uint64(rand.Uint32())
	}
	failed, answers := map[string]bool{}, map[string]int{}
	for n := range uint64(count) {
		root := script.GenerateRequests(seed + n)
		observed := inBubble(t, root, runRequests)
		for _, e := range observed {
			if e.Kind == history.Answered {
				answers[cmp.Or(e.Error, "reply")]++
			}
		}
		if failure := history.JudgeRequests(observed); failure != nil && !failed[failure.Law] {
			failed[failure.Law] = true
			r := shrinkRequests(t, root, result{Failure: failure, observations: linesOf(observed)})
			t.Errorf("-first=%d -cases=1: %s%s", seed+n, r.report(root), r.observations)
		}
	}
	t.Logf("%d cases from the seed %d have the answers %v", count, seed, answers)
}

// shrinkRequests makes a case as small as it can be while it breaks the same law, and returns its last failure.
func shrinkRequests(t *testing.T, root *script.Node, last result) result {
	script.Shrink(root, func() bool {
		observed := inBubble(t, root, runRequests)
		failure := history.JudgeRequests(observed)
		if failure == nil || failure.Law != last.Law {
			return false
		}
		last = result{Failure: failure, observations: linesOf(observed)}
		return true
	})
	return last
}

func runRequests(t *testing.T, root *script.Node) []history.Exchange {
	s := &requestSite{site: newSite(t, root)}
	s.start(s.app())
	s.pass(pace)
	for _, action := range root.Body {
		s.do(action)
	}
	for _, run := range []string{"r1", "r2"} {
		s.do(script.New("resume", "to="+run))
	}
	for began := s.now(); s.isWaiting() && s.now()-began < servingMax; {
		s.pass(time.Second)
	}
	s.pass(lingering) // a restarted run may still receive a request
	s.mu.Lock()
	observed := slices.Clone(s.observed)
	s.mu.Unlock()
	s.stop()
	return observed
}

func (s *requestSite) note(kind history.Kind, n *script.Node, request, value string, err error) (position int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	record := history.Record{Kind: kind, At: s.now(), Node: n, Value: value, Error: codeOf(err)}
	s.observed = append(s.observed, history.Exchange{Record: record, Request: request})
	return len(s.observed) - 1
}

func (s *requestSite) app() *holdfast.App {
	return holdfast.NewApp("model", counterFlow.Handle(s.serve),
		errand.Handle(func(_ context.Context, in task) (int, error) {
			s.mu.Lock()
			defer s.mu.Unlock()
			if s.lines[in.Line].Has("refuse") && !s.retried {
				return 0, errRefused
			}
			return 0, nil
		}))
}

// serving is one execution of the workflow function.
type serving struct {
	*requestSite
	taken []*holdfast.Asked[query, string]
}

func (s *requestSite) serve(ctx flowContext, in task) (int, error) {
	if in.Line == 0 { // the target of a handover
		return 0, nil
	}
	n := s.lines[in.Line]
	err := (&serving{requestSite: s}).block(ctx, n)
	s.note(history.Returned, n, ctx.ID(), "", err)
	if err != nil || len(n.Body) == 0 {
		return 0, err
	}
	switch last := n.Body[len(n.Body)-1]; last.Op {
	case "continue":
		return counterFlow.Tail(ctx, ctx.ID(), taskOf(last))
	case "handover":
		return counterFlow.Tail(ctx, "after-"+ctx.ID(), task{})
	}
	return 0, nil
}

func (x *serving) block(ctx flowContext, n *script.Node) error {
	for _, s := range n.Body {
		if err := x.statement(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

func (x *serving) statement(ctx flowContext, s *script.Node) (err error) {
	switch s.Op {
	case "take":
		return x.take(ctx, s)
	case "reply":
		x.reply(ctx, s)
	case "sleep":
		return ctx.Sleep(s.Time("for"))
	case "activity":
		_, err = errand.Call(ctx, taskOf(s))
	case "go":
		holdfast.Go(ctx, func(ctx flowContext) (int, error) { return 0, x.block(ctx, s) })
	case "cleanup":
		ctx.Cleanup(func(ctx flowContext) error { return x.block(ctx, s) })
	case "fail":
		return errGivenUp
	}
	return err
}

func (x *serving) take(ctx flowContext, s *script.Node) error {
	next := inquiry.Receive(ctx)
	if first, err := holdfast.Select(ctx, next, ctx.Timer(s.Time("for"))); first != next {
		return err
	}
	asked, err := next.Await(ctx)
	if err != nil {
		return err
	}
	x.note(history.Took, s, history.RequestOf(ctx.ID(), asked.In.Key), ctx.ID(), nil)
	x.taken = append(x.taken, asked)
	return nil
}

func (x *serving) reply(ctx flowContext, s *script.Node) {
	if len(x.taken) == 0 {
		return
	}
	at := 0
	if s.Has("newest") {
		at = len(x.taken) - 1
	}
	asked := x.taken[at]
	x.taken = slices.Delete(x.taken, at, at+1)
	value, err := fmt.Sprint(asked.In.Key, "@", s.Line), error(nil)
	if s.Has("refuse") {
		value, err = "", errRefused
	}
	request := history.RequestOf(ctx.ID(), asked.In.Key)
	asked.Reply(ctx, value, err)
	x.note(history.Replied, s, request, value, err)
}

func (s *requestSite) do(n *script.Node) {
	if n.Op == "sleep" {
		s.pass(n.Time("for"))
		return
	}
	if n.Op == "crash" { // the laws count every observation, so all must be durable
		for count := -1; count != s.count(); s.pass(pace) {
			count = s.count()
		}
	}
	position := s.note(history.Command, n, history.RequestOf(n.Word("to"), n.Word("key")), "", nil)
	err := s.command(n)
	s.mu.Lock()
	s.observed[position].Error = codeOf(err)
	s.mu.Unlock()
	s.pass(pace)
}

func (s *requestSite) isWaiting() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.waiting) > 0
}

func (s *requestSite) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.observed)
}

func (s *requestSite) command(n *script.Node) (err error) {
	id := n.Word("to")
	switch n.Op {
	case "start":
		if !n.Has("lazy") {
			_, err = counterFlow.Submit(s.client, n.Word("run"), taskOf(n), sendOptions(n, time.Now())...)
			s.note(history.Began, n, n.Word("run"), "", err)
		}
	case "ask", "again":
		s.mu.Lock()
		s.waiting = append(s.waiting, n)
		s.mu.Unlock()
		s.call(n, true)
	case "restart", "crash":
		s.restart(n)
	case "cancel":
		return counterFlow.Cancel(s.client, id)
	case "terminate":
		return counterFlow.Terminate(s.client, id)
	case "pause":
		return counterFlow.Pause(s.client, id)
	case "resume":
		return counterFlow.Resume(s.client, id)
	case "rerun":
		return counterFlow.RestartWith(s.client, id, holdfast.RestartOptions{Force: true})
	case "retry":
		s.mu.Lock()
		s.retried = true
		s.mu.Unlock()
		return counterFlow.RestartFrom(s.client, id, holdfast.FailedStep)
	case "replace":
		_, err = counterFlow.Submit(s.client, id, taskOf(n), holdfast.OnConflict(holdfast.Replace))
	case "erase":
		return counterFlow.Erase(s.client, id)
	}
	return err
}

// restart replaces the server. The callers that have waited at the old one send their requests again.
func (s *requestSite) restart(n *script.Node) {
	if n.Op == "crash" {
		s.store.Crash()
	}
	s.stop()
	s.start(s.app())
	s.mu.Lock()
	waiting := slices.Clone(s.waiting)
	s.mu.Unlock()
	for _, caller := range waiting {
		s.call(caller, false)
	}
}

// call lets a caller wait for its answer until the server ends. Only its first attempt starts the run.
func (s *requestSite) call(n *script.Node, first bool) {
	at := slices.IndexFunc(s.lines[1].Body, func(start *script.Node) bool { return start.Word("run") == n.Word("to") })
	var start *task
	if first && n.Has("orstart") && at >= 0 {
		start = new(taskOf(s.lines[1].Body[at]))
	}
	c, handler := s.client, livetest.Direct(s.server.Handler())
	s.requests.Go(func() {
		var value string
		var err error
		if n.Op == "again" || n.Has("http") {
			value, err = askOverHTTP(c, handler, n, start)
		} else {
			value, err = askInProcess(c, n, start)
		}
		if c.Err() != nil || errors.Is(err, holdfast.ErrUnavailable) {
			return
		}
		s.note(history.Answered, n, history.RequestOf(n.Word("to"), n.Word("key")), value, err)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.waiting = slices.DeleteFunc(s.waiting, func(other *script.Node) bool { return other == n })
	})
}

func queryOf(n *script.Node) query { return query{Key: n.Word("key"), Other: n.Has("other")} }

func askInProcess(c *holdfast.ClientContext, n *script.Node, start *task) (string, error) {
	key := holdfast.IdempotencyKey(n.Word("key"))
	if start == nil {
		return inquiry.Call(c, n.Word("to"), queryOf(n), key)
	}
	return inquiry.CallWith(c, n.Word("to"), queryOf(n), counterFlow.OrStart(*start), key)
}

// askOverHTTP follows the answers 202 until the run has replied.
func askOverHTTP(ctx context.Context, handler http.Handler, n *script.Node, start *task) (value string, err error) {
	path := "http://localhost/v1/workflows/counter/" + n.Word("to") + "/requests/inquiry"
	method, address, input := http.MethodPost, path+"?wait=2s", any(queryOf(n))
	if start != nil {
		address, input = address+"&start=true", map[string]any{"start": start, "input": input}
	}
	body, err := json.Marshal(input)
	if err != nil {
		return "", err
	}
	for again := n.Op == "again"; ; again = true {
		if again {
			method, address, body = http.MethodGet, path+"/"+n.Word("key"), nil
		}
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, method, address, strings.NewReader(string(body)))
		r.Header.Set("Idempotency-Key", n.Word("key"))
		handler.ServeHTTP(w, r)
		switch {
		case ctx.Err() != nil:
			return "", ctx.Err()
		case w.Code == http.StatusOK:
			err = json.Unmarshal(w.Body.Bytes(), &value)
			return value, err
		case w.Code != http.StatusAccepted:
			var failure struct{ Error struct{ Code string } }
			return "", errors.Join(json.Unmarshal(w.Body.Bytes(), &failure), &holdfast.Error{Code: failure.Error.Code})
		}
	}
}

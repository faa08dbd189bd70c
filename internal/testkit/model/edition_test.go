//go:build integration

package model

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has an exact model of editions and of Varies, with the program and the actions of its cases. Each run
// waits for an order: to end, or to make a tail call to itself. Each edition makes other steps before that.

// deployment is a program: its editions, and the number in its prompt.
type deployment struct {
	editions []int // the newest first
	prompt   int
	forgot   bool // the newest edition has the function that was meant for the next one
}

// code returns the number of the function that an edition has, or 0.
func (d deployment) code(edition int) int {
	switch {
	case !slices.Contains(d.editions, edition):
		return 0
	case d.forgot && edition == d.editions[0]:
		return edition + 1
	}
	return edition
}

// modelRun is a run in the model.
type modelRun struct {
	first, code, prompt int // the edition, the function and the prompt with which it has begun
	edition             int
	ended               bool
}

// editionModel has the promises of the guide.
type editionModel struct {
	deployment
	runs map[string]modelRun
}

func (m *editionModel) begin(id string) {
	m.runs[id] = modelRun{first: m.editions[0], code: m.code(m.editions[0]), prompt: m.prompt, edition: m.editions[0]}
}

func (m *editionModel) binds(id string) bool { return m.code(m.runs[id].edition) == m.runs[id].code }

// report is the answer of a run to its query.
func (r modelRun) report() string { return fmt.Sprintf("function %d, prompt %d", r.code, r.prompt) }

type question struct {
	Prompt  int
	Padding string
}

var (
	talk      = holdfast.NewWorkflow[string, string]("talk")
	talkAgain = holdfast.NewSignal[bool](talk, "again")
	talkSoFar = holdfast.NewQuery[holdfast.Void, string](talk, "report")
	replies   = [...]holdfast.Activity[question, int]{newReply(1), newReply(2), newReply(3), newReply(4), newReply(5)}
	rooms     = holdfast.NewEntity[int]("room")
)

func newReply(code int) holdfast.Activity[question, int] {
	return holdfast.NewActivity[question, int](fmt.Sprint("reply-", code), holdfast.Varies("Prompt"))
}

// function returns an edition. It asks as many questions as the number of its code, and reports the prompt of the first.
func (d deployment) function(edition int) func(flowContext, string) (string, error) {
	return func(ctx flowContext, id string) (string, error) {
		seen := modelRun{code: d.code(edition)}
		talkSoFar.Answer(ctx, func(holdfast.Void) (string, error) { return seen.report(), nil })
		for n := range seen.code {
			prompt, err := replies[seen.code-1].Call(ctx, question{d.prompt, strings.Repeat("x", 2500*n)})
			if err != nil {
				return "", err
			}
			if n == 0 {
				seen.prompt = prompt
			}
		}
		again, err := talkAgain.Receive(ctx).Await(ctx)
		if again {
			return talk.Tail(ctx, id, id)
		}
		return seen.report(), err
	}
}

func (d deployment) app() *holdfast.App {
	binding := talk.Handle(d.function(d.editions[0])).Locks(func(id string) []holdfast.Ref {
		if id != lockingID {
			return nil
		}
		return []holdfast.Ref{rooms.Ref(id)}
	})
	if d.editions[0] > 1 {
		binding.Edition(d.editions[0])
	}
	for _, edition := range d.editions[1:] {
		binding.Earlier(edition, d.function(edition))
	}
	all := []holdfast.Part{binding, d.basketBinding(), rooms.Options(holdfast.EntityOptions[int]{})}
	for _, reply := range replies {
		all = append(all, reply.Handle(func(_ context.Context, q question) (int, error) { return q.Prompt, nil }))
	}
	return holdfast.NewApp("model", all...)
}

const (
	editionsMax = 4
	lockingID   = "locking" // a restart cannot keep its lock
)

// editionSite does each action on a server and on the model.
type editionSite struct {
	*site
	editionModel
	random  *rand.Rand
	actions []string
}

// deploy starts any newest edition, so it also rolls back. It keeps most earlier ones.
func (s *editionSite) deploy() {
	s.editions = []int{1 + s.random.IntN(editionsMax)}
	for earlier := s.editions[0] - 1; earlier > 0; earlier-- {
		if s.random.IntN(4) > 0 {
			s.editions = append(s.editions, earlier)
		}
	}
	s.prompt++
	s.forgot = s.random.IntN(3) == 0
	s.start(s.app())
}

func (s *editionSite) act(action, id string) {
	run, exists := s.runs[id]
	switch {
	case action == "crash":
		s.store.Crash()
		fallthrough
	case action == "deploy":
		s.stop()
		s.deploy()
	case !exists:
		_, err := talk.Submit(s.client, id, id)
		s.must(err)
		s.begin(id)
	case action == "restart":
		s.must(s.request("POST /v1/workflows/talk/"+id+"/restart?force=true", "", nil))
		s.begin(id)
	case action == "set":
		s.setEdition(id, 1+s.random.IntN(editionsMax))
		s.setEdition(id, run.code)
	case !s.binds(id): // it takes no step until its code is back
	case action == "repeat" && id != lockingID:
		s.repeatFirstQuestion(id, run)
	case action == "repeat second" && id != lockingID && run.code > 1:
		s.must(s.request(fmt.Sprintf("POST /v1/workflows/talk/%s/restart?force=true&from=%d&drop_signals=true", id, min(run.first, 2)+1), "", nil))
		run.ended = false
		s.runs[id] = run
	case action == "tail" && !run.ended:
		s.must(talkAgain.Submit(s.client, id, true))
		s.begin(id)
	case action == "end" && !run.ended:
		s.must(talkAgain.Submit(s.client, id, false))
		run.ended = true
		s.runs[id] = run
	}
}

// setEdition gives a run another edition. The request succeeds if the run is open, and the edition has its function.
func (s *editionSite) setEdition(id string, edition int) {
	run := s.runs[id]
	fits := !run.ended && s.code(edition) == run.code
	for _, dry := range []bool{true, false} {
		s.pass(lingering)
		s.compare()
		err := s.request(fmt.Sprintf("POST /v1/workflows/talk/%s/set-edition?to=%d&dry_run=%t", id, edition, dry), "", nil)
		s.want(fmt.Sprint(id, " takes edition ", edition, ": ", err), err == nil, fits)
	}
	if fits {
		run.edition = edition
		s.runs[id] = run
	}
}

// repeatFirstQuestion restarts a run from the step after its edition. A run of the first edition has no such step.
func (s *editionSite) repeatFirstQuestion(id string, run modelRun) {
	step := min(run.first, 2)
	s.must(s.request(fmt.Sprintf("POST /v1/workflows/talk/%s/restart?force=true&from=%d&drop_signals=true", id, step), "", nil))
	s.begin(id)
	if step > 1 {
		s.runs[id] = modelRun{first: run.first, code: run.code, prompt: s.prompt, edition: run.edition}
	}
}

func (s *editionSite) want(what string, got, want any) {
	s.t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		s.t.Fatalf("%s: got %v, want %v, after\n%s", what, got, want, strings.Join(s.actions, "\n"))
	}
}

// compare compares all that a client sees with the model.
func (s *editionSite) compare() {
	for id, run := range s.runs {
		status, err := talk.Status(s.client, id)
		s.must(err)
		s.want(id+" has ended", status.Status == "completed", run.ended)
		s.want(id+" is parked: "+status.Parked, status.Parked != "", !run.ended && !s.binds(id))
		s.want("the edition of "+id, max(status.Edition, 1), run.edition)
		report, err := talkSoFar.Call(s.client, id, holdfast.None)
		if s.binds(id) {
			s.want(fmt.Sprint(id, " reports, with the error ", err), report, run.report())
			continue
		}
		s.want(fmt.Sprint(id, " lacks its edition: ", err), strings.Contains(fmt.Sprint(err), fmt.Sprint("has edition ", run.edition)), s.code(run.edition) == 0)
		s.want(fmt.Sprint(id, " fails for good: ", err), errors.Is(err, holdfast.ErrConflict), run.ended && run.edition <= s.editions[0])
		s.want(fmt.Sprint(id, " has ended, and is to be restarted: ", err), run.ended && strings.Contains(fmt.Sprint(err), "restart"), false)
	}
	edition := 1 + s.random.IntN(editionsMax)
	var page answer.RunPage
	s.must(s.request(fmt.Sprint("GET /v1/workflows?edition=", edition), "", &page))
	var listed []string
	for _, run := range page.Workflows {
		listed = append(listed, run.ID)
	}
	ids := slices.DeleteFunc(slices.Sorted(maps.Keys(s.runs)), func(id string) bool { return s.runs[id].edition != edition })
	s.want(fmt.Sprint("the runs of edition ", edition), slices.Sorted(slices.Values(listed)), ids)
}

// Goal: a run stays on the edition with which it began or that an operator has set, and keeps its results when a varying field changes.
// Method: random deployments, rollbacks, crashes, tail calls and restarts are done on a real server and on a model.
func TestRunsKeepTheirEditions(t *testing.T) {
	for seed := range uint64(fulltest.Count(4, 100)) {
		synctest.Test(t, func(t *testing.T) {
			s := &editionSite{site: newSite(t, script.New(script.Workflows)), random: rand.New(rand.NewPCG(seed, 0))}
			s.runs = map[string]modelRun{}
			s.deploy()
			defer s.pass(lingering)
			defer s.stop()
			for range 40 {
				action := []string{"deploy", "crash", "restart", "repeat", "repeat second", "set", "set", "tail", "tail", "end"}[s.random.IntN(10)]
				id := []string{"a", "b", lockingID}[s.random.IntN(3)]
				s.act(action, id)
				s.actions = append(s.actions, fmt.Sprintf("seed %d: %s %s; the program is %v", seed, action, id, s.deployment))
				s.pass(lingering)
				s.compare()
			}
		})
	}
}

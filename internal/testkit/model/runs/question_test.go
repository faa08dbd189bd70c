//go:build integration

package runs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the family script.Questions. A twin predicts each response, and all that an operator sees after it.

var (
	circuit = holdfast.NewWorkflow[int, int]("circuit") // its input is the number of its laps
	nextLap = holdfast.NewSignal[holdfast.Void](circuit, "lap")
	gauges  = holdfast.NewEntity[int]("gauge")
	raise   = holdfast.NewUpdate[holdfast.Void, holdfast.Void](gauges, "raise")
	hatches = holdfast.NewEntity[int]("hatch")
	push    = holdfast.NewUpdate[holdfast.Void, holdfast.Void](hatches, "push")
)

const (
	circuitPath = "/v1/workflows/circuit/a"
	gaugePath   = "/v1/entities/gauge/a"
	hatchPath   = "/v1/parked/hatch/a"

	// circuitRetention is longer than all actions of a case but expire.
	circuitRetention = 30 * time.Minute
	// parkingTime is enough for all attempts of a message before its entity is parked.
	parkingTime = 10 * time.Second
)

func circuitApp(context.Context) *holdfast.App {
	count := holdfast.NoResult(func(ctx *holdfast.UpdateContext[int], _ holdfast.Void) error {
		ctx.State++
		return nil
	})
	return holdfast.NewApp("circuits", raise.Handle(count), push.Handle(count),
		hatches.Options(holdfast.EntityOptions[int]{Activate: func(*int) error { return errors.New("it is jammed") }}),
		circuit.Handle(func(ctx flow, laps int) (int, error) {
			if _, err := nextLap.Receive(ctx).Await(ctx); err != nil {
				return laps, err
			}
			return circuit.Tail(ctx, ctx.ID(), laps+1)
		}).Retain(circuitRetention))
}

// onCall does the actions of a case.
type onCall struct {
	*site
	twin      targetsTwin
	questions []*question
}

func answerQuestions(s *site) history {
	o := &onCall{site: s}
	o.start(circuitApp)
	defer o.crash()
	for _, n := range s.root.Body {
		o.act(n)
		pass(parkingTime)
		o.compareTargets(n.Line)
	}
	return history{records: o.partner.recorded()}
}

func (o *onCall) act(n *script.Node) {
	switch n.Op {
	case "ask":
		o.ask(n)
	case "confirm":
		if len(o.questions) > 0 {
			o.confirm(o.questions[len(o.questions)-1-n.Int("n")%len(o.questions)], n)
		}
	case "crash":
		o.crash()
		o.startAgain()
	case "stop":
		o.shutDown()
		o.startAgain()
	default:
		if o.twin.change(n.Op) {
			o.compare(n.Line, "the response to "+n.Op, o.change(n.Op), accepted)
		}
	}
}

func (o *onCall) startAgain() {
	o.start(circuitApp)
	o.twin.parking++ // the new server tries the message again
	pass(parkingTime)
}

// change does what a colleague or the application does, without a precondition, and returns the response.
func (o *onCall) change(op string) string {
	post := func(path, body string) string { return verdictOf(o.send(http.MethodPost, path, body, "")) }
	switch op {
	case "begin":
		return post(circuitPath+"?on_conflict="+script.RejectIfOpen, "0")
	case "lap":
		return post(circuitPath+"/signals/lap", "")
	case "restart":
		return post(circuitPath+"/restart?force=true&drop_signals=true", "0")
	case "terminate":
		return post(circuitPath+"/terminate", "")
	case "add":
		return post(gaugePath+"/raise", "")
	case "jam":
		return post("/v1/entities/hatch/a/push/send", "")
	case "unjam":
		return post(hatchPath+"/resume", "")
	case "expire":
		pass(circuitRetention + time.Minute)
	}
	return accepted
}

func (o *onCall) send(method, path, body, key string) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(o.t.Context(), method, "http://localhost"+path, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	if key != "" {
		r.Header.Set("Idempotency-Key", key)
	}
	w := httptest.NewRecorder()
	livetest.Direct(o.server.Handler()).ServeHTTP(w, r)
	return w
}

// sight has the members of all answers that an operator reads here.
type sight struct {
	Run, Version uint64
	Input, State int
	Total        int
	Workflows    []struct{ Condition string }
	Parked       []struct{ Since string }
}

// look returns a zero sight for a target that does not exist.
func (o *onCall) look(path string) (seen sight) {
	switch w := o.send(http.MethodGet, path, "", ""); w.Code {
	case http.StatusOK:
		o.must(json.Unmarshal(w.Body.Bytes(), &seen))
	case http.StatusNotFound:
	default:
		o.must(fmt.Errorf("GET %s: %d %s", path, w.Code, w.Body))
	}
	return seen
}

// ask opens a question, if its target exists.
func (o *onCall) ask(n *script.Node) {
	q := &question{verb: n.Word("to"), method: http.MethodPost, key: strconv.Itoa(n.Line)}
	if q.target = o.twin.identity(q.verb); q.target == 0 {
		return
	}

	switch q.verb {
	case "delete":
		q.method, q.path = http.MethodDelete, fmt.Sprint(gaugePath, "?version=", o.look(gaugePath).Version)
	case "skip":
		for _, parked := range o.look("/v1/parked").Parked {
			q.path = hatchPath + "/skip?parked_since=" + url.QueryEscape(parked.Since)
		}
	case "signal":
		q.path = fmt.Sprint(circuitPath, "/signals/lap?run=", o.look(circuitPath).Run)
	case "erase":
		q.path = fmt.Sprint("/v1/erase/circuit/a?run=", o.look(circuitPath).Run)
	default:
		q.path = fmt.Sprint(circuitPath, "/", q.verb, "?run=", o.look(circuitPath).Run)
	}
	o.questions = append(o.questions, q)
}

// confirm sends the request of a question, always with the same idempotency key.
func (o *onCall) confirm(q *question, n *script.Node) {
	request := func() string { return verdictOf(o.send(q.method, q.path, "", q.key)) }
	isInterrupted := n.Has("interrupted")
	first := make(chan string, 1)
	if isInterrupted {
		go func() { first <- request() }()
		time.Sleep(n.Time("interrupted"))
		o.crash()
		isPresent := o.twin.identity(q.verb) == q.target
		wasAccepted := <-first == accepted
		o.startAgain()

		// A skip that the crash has lost names an earlier parking now. One that was stored shows in its dead letter.
		if q.verb == "skip" && isPresent && (wasAccepted || o.look("/v1/dead-letters").Total > o.twin.letters) {
			q.target = o.twin.identity(q.verb)
		}
	}

	got := request()
	if want := o.twin.confirm(q); want != either {
		o.compare(n.Line, "the response to "+q.verb, got, want)
	}
}

func verdictOf(w *httptest.ResponseRecorder) string {
	switch {
	case w.Code < http.StatusMultipleChoices:
		return accepted
	case w.Code == http.StatusConflict, w.Code == http.StatusNotFound:
		return declined
	}
	return fmt.Sprint(w.Code, " ", w.Body)
}

func (o *onCall) compareTargets(line int) {
	number := func(what string, got, want int) { o.compare(line, what, strconv.Itoa(got), strconv.Itoa(want)) }
	t := &o.twin

	condition := ""
	for _, run := range o.look("/v1/workflows?name=circuit").Workflows {
		condition = run.Condition
	}
	o.compare(line, "the condition", condition, t.condition)
	for _, is := range []string{isTerminated, isErased} {
		number("the runs that are "+is, o.look("/v1/workflows?is="+is).Total, map[string]int{t.condition: 1}[is])
	}
	if t.condition == isAwaiting {
		number("the laps", o.look(circuitPath+"/steps").Input, t.laps)
	}

	number("the counter", o.look(gaugePath).State, t.count)
	number("the waiting messages", o.look("/v1/waiting?kind=hatch").Total, t.messages)
	number("the dead letters", o.look("/v1/dead-letters?kind=hatch").Total, t.letters)
}

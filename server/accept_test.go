//go:build integration

package server

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
)

// Goal: an input of the wrong type is refused before it is durable, for every operation,
// and changes nothing. Method: a whole server.

type deposit struct {
	Cents int64
	Note  string
}

// purseApp has handlers for every operation with an input.
func purseApp(parts ...holdfast.Part) *holdfast.App {
	purses := holdfast.NewEntity[int64]("purse")
	put := holdfast.NewUpdate[deposit, int64](purses, "put")
	saving := holdfast.NewWorkflow[deposit, int]("saving")
	add := holdfast.NewSignal[int](saving, "add")
	promised := holdfast.NewQuery[holdfast.Void, string](saving, "promised")
	bonus := holdfast.NewEvent("bonus", func(d deposit) []holdfast.Ref { return []holdfast.Ref{purses.Ref(d.Note)} })
	return holdfast.NewApp("purse", holdfast.Parts(parts),
		put.Handle(func(ctx *holdfast.UpdateContext[int64], d deposit) (int64, error) {
			ctx.State += d.Cents
			return ctx.State, nil
		}),
		holdfast.On(purses, bonus, func(ctx *holdfast.EventContext[int64], d deposit) error { ctx.State += d.Cents; return nil }),
		saving.Handle(func(ctx *holdfast.WorkflowContext, d deposit) (int, error) {
			promise := holdfast.NewPromise[deposit](ctx)
			promised.Answer(ctx, func(holdfast.Void) (string, error) { return promise.Ref().ID, nil })
			more, err := add.Receive(ctx).Await(ctx)
			if err != nil {
				return 0, err
			}
			last, err := promise.Await(ctx)
			return int(d.Cents+last.Cents) + more, err
		}))
}

func servePurses(t *testing.T, parts ...holdfast.Part) *runningServer {
	c := memoryConfig(t)
	c.App = purseApp(parts...)
	return startServer(t, c).waitReady()
}

// says checks the status of an answer and a part of its body.
func (r *runningServer) says(method, path, body string, status int, part string) {
	r.t.Helper()
	if got, answer := r.ask(method, path, body); got != status || !strings.Contains(answer, part) {
		r.t.Errorf("%s %s %s: got %d %s, want %d with %s", method, path, body, got, answer, status, part)
	}
}

func TestInputsOfTheWrongTypeAreRefused(t *testing.T) {
	s := servePurses(t)
	refuse := func(path, body, says string) {
		t.Helper()
		s.says(http.MethodPost, path, body, http.StatusBadRequest, says)
	}
	const cents = `field \"Cents\" is a string, want an integer`
	refuse("/v1/entities/purse/a/put/send", `{"Cents":"5"}`, cents)
	refuse("/v1/entities/purse/a/put", `{"Cents":"5"}`, cents)
	refuse("/v1/entities/purse/a/put/send", ``, "the body is empty")
	refuse("/v1/workflows/saving/s", `{"Cents":"5"}`, cents)
	refuse("/v1/workflows/saving/s?wait=1s", `[1]`, "it is an array")
	refuse("/v1/events/bonus", `{"Cents":"5","Note":"a"}`, cents)
	if status, answer := s.ask(http.MethodGet, "/v1/workflows/saving/s", ""); status != http.StatusNotFound {
		t.Fatalf("a refused start has taken its id: %d %s", status, answer)
	}
	s.says(http.MethodPost, "/v1/workflows/saving/s", `{"Cents":5,"Later":1}`, http.StatusAccepted, "running")
	refuse("/v1/workflows/saving/s/signals/add", `"text"`, "it is a string, want an integer")
	s.says(http.MethodPost, "/v1/workflows/saving/s/signals/add", `10`, http.StatusAccepted, "")
	_, promise := s.ask(http.MethodPost, "/v1/workflows/saving/s/queries/promised", "")
	promise = strings.Trim(strings.TrimSpace(promise), `"`)
	refuse("/v1/promises/"+promise+"/resolve", `{"Cents":"5"}`, cents)
	s.says(http.MethodPost, "/v1/promises/"+promise+"/resolve", `{"Cents":100}`, http.StatusAccepted, "")
	s.says(http.MethodGet, "/v1/workflows/saving/s?wait=10s", "", http.StatusOK, `"result":115`)
}

func TestInputsOfTheWrongTypeAreRefusedInProcess(t *testing.T) {
	s := servePurses(t)
	other := holdfast.NewWorkflow[deposit, int]("saving")
	c := s.Client().With(t.Context())
	err := holdfast.NewSignal[string](other, "add").Submit(c, "x", "text")
	if !errors.Is(err, holdfast.ErrInvalidArgument) || !strings.Contains(err.Error(), "want an integer") {
		t.Errorf("got %v, want invalid_argument", err)
	}
}

func TestUnknownFieldsAreRefusedOnRequest(t *testing.T) {
	lenient := servePurses(t)
	exact := servePurses(t, holdfast.Exact())
	lenient.says(http.MethodPost, "/v1/entities/purse/a/put", `{"Cetns":5}`, http.StatusOK, "0")
	const says = `has no field \"Cetns\"; do you mean \"Cents\"?`
	for _, path := range []string{"/v1/entities/purse/a/put", "/v1/entities/purse/a/put/send", "/v1/workflows/saving/s", "/v1/events/bonus"} {
		exact.says(http.MethodPost, path, `{"Cetns":5,"Note":"a"}`, http.StatusBadRequest, says)
	}
	conn := client.HTTP("http://" + lenient.Addr())
	_, err := conn.Invoke(t.Context(), client.Request{Kind: "purse", Key: "a", Handler: "put", Body: []byte(`{"Cetns":5}`), Exact: true})
	if err == nil || !strings.Contains(err.Error(), `do you mean "Cents"?`) {
		t.Errorf("an exact request: got %v", err)
	}
}

//go:build integration

package consoletest

import (
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/examples/tour/shop"
	"github.com/holdfast-io/holdfast/internal/api/console"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// staged is an HTTP interface in whose answers a test replaces members, for conditions that one small server does not have.
type staged struct {
	http.Handler
	members sync.Map // by path
}

func (s *staged) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if path, ok := strings.CutPrefix(r.URL.Path, "/v1/staged"); ok {
		var members map[string]json.RawMessage
		must(0, json.NewDecoder(r.Body).Decode(&members))
		s.members.Store("/v1"+path, members)
		return
	}
	members, ok := s.members.Load(r.URL.Path)
	if !ok || r.Method != http.MethodGet {
		s.Handler.ServeHTTP(w, r)
		return
	}
	original, answer := httptest.NewRecorder(), map[string]json.RawMessage{}
	if s.Handler.ServeHTTP(original, r); original.Code == http.StatusOK {
		must(0, json.Unmarshal(original.Body.Bytes(), &answer))
	}
	maps.Copy(answer, members.(map[string]json.RawMessage))
	_ = json.NewEncoder(w).Encode(answer) // the console's own writer does not fail
}

// Staged has something on each screen. A POST to /v1/staged/PATH sets members of the answers at /v1/PATH.
func (scenes) Staged(t *testing.T) scene {
	receiver, allowed := goneReceiver(t)
	s := serve(t, withQueues(t), withPools, withBroker, withViews, allowed).troubled().connected().switchedOff("ada", receiver)
	api, routes := &staged{Handler: livetest.Direct(s.server.Handler())}, http.NewServeMux()
	routes.Handle("/v1/", api)
	routes.Handle("/ui/", console.New(console.Config{API: api, Stopping: t.Context().Done()}))
	front := httptest.NewServer(routes)
	t.Cleanup(front.Close)
	return scene{"server": front.URL, "notify": func() { must(notices.Submit(s.client, "ada", "news")) },
		"publish": func() { must(0, holdfast.NewTopic[string]("paid").Submit(s.client, "ada", "news")) }}
}

// Balanced has three consoles. Forms go to two of them in turn, and all other requests to the third.
func (scenes) Balanced(t *testing.T) scene {
	s := serve(t, withCards)
	nodes := []http.Handler{s.server.Handler(), s.server.Handler(), s.server.Handler()}
	var forms atomic.Int64
	balancer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		node := nodes[2]
		if r.Method == http.MethodPost {
			node = nodes[forms.Add(1)%2]
		}
		node.ServeHTTP(w, r)
	}))
	t.Cleanup(balancer.Close)
	return scene{"server": balancer.URL}
}

// Forms has each form with fields.
func (scenes) Forms(t *testing.T) scene {
	receiver, allowed := goneReceiver(t)
	s := serve(t, withCards, withQueues(t), withBroker, withViews, allowed, trustsProxy).connected().switchedOff("ada", receiver)
	must(0, shop.Open(s.client))
	s.until("/v1/workflows/order/o-4", `"kind":"promise"`)
	return scene{"server": s.behindProxy()}
}

type card struct {
	Number string
	Saves  int
}

var (
	cards    = holdfast.NewEntity[card]("card")
	saveCard = holdfast.NewUpdate[string, card](cards, "save")
)

// withCards adds an entity whose handler returns personal data, and refuses the number 0.
func withCards(c *server.Config) {
	c.App = holdfast.NewApp("shop", c.App, saveCard.Handle(func(ctx *holdfast.UpdateContext[card], number string) (card, error) {
		if number == "0" {
			return card{}, shop.ErrDeclined.Withf("the bank knows no such card")
		}
		ctx.State.Number = number
		ctx.State.Saves++
		return ctx.State, nil
	}))
}

func TestRepeatedConfirmationAfterAnErasureHasNoResultAndNoEffect(t *testing.T) {
	t.Parallel()
	s := serve(t, withCards)
	question := s.open("/ui/entities/card/ada").press("Call save", "handler=save&in.input=4111")
	called := question.confirm("").has("Called save").has("Saves: 1")
	question.confirm("").has("Called save").lacks("Saves: 2")

	s.post("/v1/erase/card/ada", nil).has(`"found":true`)

	s.open(called.address).lacks("4111").lacks("Called save")
	question.confirm("").lacks("Saves: 1")
	s.open("/ui/entities/card/ada").has("It does not exist")
}

func TestRepeatedConfirmationDoesNotRepeatARequestWithoutAnIdempotencyKey(t *testing.T) {
	t.Parallel()
	s := serve(t, withQueues(t))
	pause := s.open("/ui/queues/carrier").press("Pause the queue", "")
	pause.confirm("").press("Resume the queue", "").confirm("")

	pause.confirm("").lacks("the queue is paused")
}

func TestOutcomeOfAnActionWithoutAResultShowsNone(t *testing.T) {
	t.Parallel()
	s := serve(t, withQueues(t))

	s.open("/ui/queues/carrier").press("Pause the queue", "").confirm("").has("Dismiss Paused").lacks(". null")
}

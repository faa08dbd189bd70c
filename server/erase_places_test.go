//go:build integration

package server

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: wherever a run has put a value, its erasure removes the value or names the place. Method: one table of places.

// planting is the input of a run that puts its value into a place. Each place is also a customer, an id and a key.
type planting struct{ Place, Customer, Value string }

type plantation struct {
	shelves  holdfast.Entity[string, string]
	keep     holdfast.Update[string, string, planting, bool]
	stir     holdfast.Event[planting]
	planter  holdfast.Workflow[planting, bool]
	receiver holdfast.Workflow[planting, bool]
	note     holdfast.Signal[planting]
	ship     holdfast.Activity[planting, bool]
}

// place is where a run can leave a value. Left is the type and the key that its erasure names, or empty if the value goes.
type place struct {
	name, left string
	plant      func(*plantation, *holdfast.WorkflowContext, planting) (bool, error)
}

// sending returns the function of a place at which the run does not wait.
func sending(send func(*plantation, *holdfast.WorkflowContext, planting)) func(*plantation, *holdfast.WorkflowContext, planting) (bool, error) {
	return func(p *plantation, ctx *holdfast.WorkflowContext, in planting) (bool, error) {
		send(p, ctx, in)
		return true, nil
	}
}

// placesOfValues has shelves that are locked if their key is the name of a place.
func placesOfValues() []place {
	type ctx = holdfast.WorkflowContext
	later := holdfast.After(markerDelay)
	return []place{
		{"journal", "", sending(func(*plantation, *ctx, planting) {})},
		{"timer", "", func(_ *plantation, c *ctx, _ planting) (bool, error) { return true, c.Sleep(markerDelay) }},
		{"activity", "", sending(func(p *plantation, c *ctx, in planting) { p.ship.Send(c, in, later) })},
		{"call", "waiting call", func(p *plantation, c *ctx, in planting) (bool, error) { return p.keep.Call(c, in.Place, in) }},
		{"tail", "waiting tail", func(p *plantation, c *ctx, in planting) (bool, error) { return p.keep.Tail(c, in.Place, in) }},
		{"send", "waiting send", sending(func(p *plantation, c *ctx, in planting) { p.keep.Send(c, in.Place, in) })},
		{"delay", "waiting free", sending(func(p *plantation, c *ctx, in planting) { p.keep.Send(c, "free", in, later) })},
		{"raise", "waiting raise", func(p *plantation, c *ctx, in planting) (bool, error) { return true, p.stir.Raise(c, in) }},
		{"event", "waiting event", sending(func(p *plantation, c *ctx, in planting) { p.stir.Send(c, in) })},
		{"signal", "waiting nobody", sending(func(p *plantation, c *ctx, in planting) { p.note.Send(c, "nobody", in) })},
		{"start", "waiting start", sending(func(p *plantation, c *ctx, in planting) { p.receiver.Send(c, in.Place, in, later) })},
		{"letter", "dead_letter broken", sending(func(p *plantation, c *ctx, in planting) { p.keep.Send(c, "broken", in) })},
		{"pass", "waiting free", func(p *plantation, c *ctx, in planting) (bool, error) {
			p.keep.Send(c, "free", in, later)
			return p.planter.Tail(c, c.ID(), planting{Place: "journal", Customer: in.Customer})
		}},
	}
}

func newPlantation(places []place) (*plantation, *holdfast.App, holdfast.Attribute[string]) {
	p := &plantation{shelves: holdfast.NewEntity[string]("shelf"), ship: holdfast.NewActivity[planting, bool]("ship")}
	p.keep = holdfast.NewUpdate[planting, bool](p.shelves, "keep")
	p.stir = holdfast.NewEvent("stir", func(in planting) []holdfast.Ref { return []holdfast.Ref{p.shelves.Ref(in.Place)} })
	p.planter, p.receiver = holdfast.NewWorkflow[planting, bool]("planter"), holdfast.NewWorkflow[planting, bool]("receiver")
	p.note = holdfast.NewSignal[planting](p.receiver, "note")
	owner := holdfast.NewDerivedAttribute(p.planter, "customer", func(in planting) string { return in.Customer })
	locked := func(int) (refs []holdfast.Ref) {
		for _, c := range places {
			refs = append(refs, p.shelves.Ref(c.name))
		}
		return refs
	}
	return p, holdfast.NewApp("places",
		p.keep.Handle(func(ctx *holdfast.UpdateContext[string], _ planting) (bool, error) {
			if ctx.Key() == "broken" {
				return false, errors.New("broken")
			}
			return true, nil
		}),
		holdfast.On(p.shelves, p.stir, func(*holdfast.EventContext[string], planting) error { return nil }),
		p.ship.Handle(func(context.Context, planting) (bool, error) { return true, nil }),
		p.receiver.Handle(func(*holdfast.WorkflowContext, planting) (bool, error) { return true, nil }),
		holdfast.NewWorkflow[int, bool]("holder").Handle(func(ctx *holdfast.WorkflowContext, _ int) (bool, error) {
			return true, ctx.Sleep(markerDelay)
		}).Locks(locked),
		p.planter.Handle(func(ctx *holdfast.WorkflowContext, in planting) (bool, error) {
			return places[slices.IndexFunc(places, func(c place) bool { return c.name == in.Place })].plant(p, ctx, in)
		})), owner
}

// listsValue reports whether a run, waiting work or a dead letter has a value.
func listsValue(s *runningServer, value string) bool {
	return slices.ContainsFunc([]string{"workflows", "waiting", "dead-letters"}, func(list string) bool {
		_, text := s.ask("GET", "/v1/"+list+"?find="+value, "")
		return strings.Contains(text, `"total":`) && !strings.Contains(text, `"total":0`)
	})
}

func TestErasureRemovesOrNamesAValueInEachPlace(t *testing.T) {
	places := placesOfValues()
	p, app, owner := newPlantation(places)
	config := memoryConfig(t)
	config.App = app
	s := startServer(t, config).waitReady()
	c := s.Client().With(t.Context())
	s.says("POST", "/v1/workflows/holder/h", "0", http.StatusAccepted, "")
	s.answerWith("workflows?name=holder&is=sleeping", `"total":1`)
	for _, at := range places {
		if _, err := p.planter.Submit(c, at.name, planting{at.name, at.name, "marked-" + at.name}); err != nil {
			t.Fatal(err)
		}
	}
	s.answerWith("dead-letters", "marked-letter")
	for _, at := range places {
		livetest.Eventually(t, at.name+" has planted its value", func() bool {
			_, text := s.ask("GET", "/v1/workflows/planter/"+at.name, "")
			return strings.Contains(text, `"completed"`) || strings.Contains(text, `"pending"`) || strings.Contains(text, `"tail_call"`)
		})
		wantErased(t, c, owner, at.name, holdfast.Erased{Runs: 1}, slices.DeleteFunc([]string{at.left}, func(l string) bool { return l == "" })...)
	}
	for _, at := range places {
		leftType, key, stays := strings.Cut(at.left, " ")
		livetest.Eventually(t, fmt.Sprintf("the value in %s stays: %v", at.name, stays), func() bool { return listsValue(s, "marked-"+at.name) == stays })
		_, again := s.ask("POST", "/v1/erase/planter/"+at.name, "")
		if strings.Contains(again, `"left"`) != stays || stays && (!strings.Contains(again, `"type":"`+leftType) || !strings.Contains(again, `"key":"`+key+`","remedy"`)) {
			t.Errorf("the repeat for %s: got %s, want the leftover %q", at.name, again, at.left)
		}
	}
	endAll(t, s)
}

func TestErasureNamesADelayedStartBesideTheRunOfAnotherCustomer(t *testing.T) {
	p, app, owner := newPlantation(placesOfValues())
	onEachClient(t, app, func(t *testing.T, s *runningServer, m *marking) {
		for id, at := range map[string]string{"ended": "journal", "open": "timer"} {
			m.want(nil, errorOnly(p.planter.Submit(m.c, id, planting{Place: at, Customer: "bob"})))
			s.answerWith("workflows/planter/"+id, `"attributes"`)
			s.says("POST", "/v1/workflows/planter/"+id+"?on_conflict=replace&delay=1000h", `{"Place":"journal","Customer":"ada"}`, http.StatusAccepted, "")
		}
		wantErased(t, m.c, owner, "ada", holdfast.Erased{NotBegun: 2}, "later_run ended!", "later_run open!")
		s.says("POST", "/v1/bulk/workflows/erase?until=0s&find=ada", "", http.StatusOK, `"left":[{"type":"later_run","kind":"planter","key":"ended"`)
		wantErased(t, m.c, owner, "eve", holdfast.Erased{})
		wantErased(t, m.c, owner, "bob", holdfast.Erased{Runs: 2})
		wantErased(t, m.c, owner, "ada", holdfast.Erased{})
	})
}

func TestHistoryOfAParentLacksTheInputOfARunThatAnotherHasStarted(t *testing.T) {
	child, parent := holdfast.NewWorkflow[string, bool]("child"), holdfast.NewWorkflow[string, bool]("parent")
	config := memoryConfig(t)
	config.App = holdfast.NewApp("tenants", doesNothing[string]("child"),
		parent.Handle(func(ctx *holdfast.WorkflowContext, in string) (bool, error) { return child.Call(ctx, "shared", in) }))
	s := startServer(t, config).waitReady()
	m := &marking{c: s.Client().With(t.Context()), fatalf: t.Fatalf}
	m.want(nil, errorOnly(parent.Call(m.c, "beta", "marked")))
	m.want(holdfast.ErrConflict, errorOnly(parent.Call(m.c, "acme", "other")))
	for _, part := range []string{"", "/history", "/steps", "/runs"} {
		if _, text := s.ask("GET", "/v1/workflows/parent/acme"+part, ""); strings.Contains(text, "marked") || !strings.Contains(text, "already exists") {
			t.Errorf("acme%s: got %s, want the conflict without the other input", part, text)
		}
	}
	endAll(t, s)
}

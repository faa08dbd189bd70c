//go:build integration

package server

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/store/transfer"
)

// Goal: an erasure is complete or names what it has left, regardless of the work of other customers.

type payable struct {
	Customer string `json:"customer"`
}

func payableApp(w holdfast.Workflow[payable, bool], set func(*holdfast.WorkflowContext, payable)) *holdfast.App {
	return holdfast.NewApp("payables", w.Handle(func(ctx *holdfast.WorkflowContext, in payable) (bool, error) {
		set(ctx, in)
		return true, nil
	}))
}

// wantErased erases by an attribute, and compares the result and the leftovers, as "type key", with "!" for the value.
func wantErased[T any](t *testing.T, c *holdfast.ClientContext, a holdfast.Attribute[T], v T, want holdfast.Erased, wantLeft ...string) {
	t.Helper()
	var left []holdfast.Leftover
	got, err := a.Erase(c, v, holdfast.ReportLeftovers(&left))
	if names := namesOfLeftovers(left); err != nil || got != want || !slices.Equal(names, wantLeft) {
		t.Errorf("erase %v: got %+v, %q, %v; want %+v, %q", v, got, names, err, want, wantLeft)
	}
}

func namesOfLeftovers(left []holdfast.Leftover) (names []string) {
	for _, l := range left {
		name := l.Type + " " + l.Key
		if l.HasValue {
			name += "!"
		}
		names = append(names, name)
	}
	return names
}

// onEachClient runs a test against a new server, in its process and over HTTP.
func onEachClient(t *testing.T, app *holdfast.App, test func(*testing.T, *runningServer, *marking)) {
	for _, name := range []string{"inside", "http"} {
		t.Run(name, func(t *testing.T) {
			config := memoryConfig(t)
			config.App = app
			s := startServer(t, config).waitReady()
			c := s.Client()
			if name == "http" {
				c = holdfast.NewClient(client.HTTP("http://" + s.Addr()))
			}
			test(t, s, &marking{c: c.With(t.Context()), fatalf: t.Fatalf})
			endAll(t, s)
		})
	}
}

func TestErasureNamesTheRunsThatItCannotJudge(t *testing.T) {
	pay := holdfast.NewWorkflow[payable, bool]("pay")
	owner := holdfast.NewAttribute[string](pay, "customer")
	app := payableApp(pay, func(ctx *holdfast.WorkflowContext, in payable) { owner.Set(ctx, in.Customer) })
	onEachClient(t, app, func(t *testing.T, _ *runningServer, m *marking) {
		later := holdfast.After(markerDelay)
		m.want(nil, errorOnly(pay.Call(m.c, "done", payable{"c1"})), errorOnly(pay.Submit(m.c, "other", payable{"c10"}, later)), errorOnly(pay.Submit(m.c, "own", payable{"c1"}, later)))
		wantErased(t, m.c, owner, "c1", holdfast.Erased{Runs: 1, NotBegun: 2}, "not_begun own!", "not_begun other")
		for _, id := range []string{"own", "other"} {
			m.want(nil, pay.Cancel(m.c, id))
			m.want(holdfast.ErrCancelled, errorOnly(pay.Result(m.c, id)))
		}
		wantErased(t, m.c, owner, "c1", holdfast.Erased{NotBegun: 1}, "never_began own!", "never_began other")
		m.want(nil, pay.Erase(m.c, "own"))
		wantErased(t, m.c, owner, "c1", holdfast.Erased{}, "never_began other")
	})
}

func TestErasureByADerivedAttributeIgnoresOtherCustomers(t *testing.T) {
	pay := holdfast.NewWorkflow[payable, bool]("pay")
	owner := holdfast.NewDerivedAttribute(pay, "customer", func(in payable) string {
		if in.Customer == "odd" {
			panic("no owner")
		}
		return in.Customer
	})
	onEachClient(t, payableApp(pay, func(*holdfast.WorkflowContext, payable) {}), func(t *testing.T, s *runningServer, m *marking) {
		for _, customer := range []string{"c1", "c2", "odd"} {
			in := payable{customer}
			m.want(nil, errorOnly(pay.Submit(m.c, customer+"-later", in, holdfast.After(markerDelay))), pay.PutSchedule(m.c, "of-"+customer, holdfast.Plan{When: holdfast.Every(markerDelay)}, in))
		}
		m.want(nil, errorOnly(pay.Call(m.c, "done", payable{"c1"})), errorOnly(pay.Submit(m.c, "cancelled", payable{"c1"}, holdfast.After(markerDelay))), pay.Cancel(m.c, "cancelled"))
		m.want(holdfast.ErrCancelled, errorOnly(pay.Result(m.c, "cancelled")))
		s.answerWith("workflows/pay/done", `"attributes":{"customer":"c1"}`)
		s.answerWith("workflows?attribute=customer=c2", "c2-later")
		wantErased(t, m.c, owner, "c1", holdfast.Erased{Runs: 3}, "schedule of-c1")
		m.want(holdfast.ErrErased, errorOnly(pay.Result(m.c, "c1-later")), errorOnly(pay.Result(m.c, "cancelled")))
		m.want(nil, pay.DeleteSchedule(m.c, "of-c1"), pay.DeleteSchedule(m.c, "of-odd"))
		wantErased(t, m.c, owner, "c1", holdfast.Erased{})
		wantErased(t, m.c, owner, "odd", holdfast.Erased{NotBegun: 1}, "not_begun odd-later!")

		var left []holdfast.Leftover
		m.want(nil, pay.Erase(m.c, "of-c2", holdfast.ReportLeftovers(&left)))
		if len(left) != 1 || !strings.Contains(left[0].String(), "pay/of-c2: its schedule is stored") {
			t.Errorf("the erasure of a schedule's id has left %v, want the schedule", left)
		}
	})
}

func TestErasureAndCheckNoticeARenamedAttribute(t *testing.T) {
	before, after := holdfast.NewWorkflow[payable, bool]("pay"), holdfast.NewWorkflow[payable, bool]("pay")
	old, renamed := holdfast.NewAttribute[string](before, "customer"), holdfast.NewAttribute[int](after, "client")
	wait := func(ctx *holdfast.WorkflowContext) {
		if ctx.ID() == "open" {
			_ = ctx.Sleep(markerDelay) // nothing cancels it
		}
	}
	config := Config{DataDir: t.TempDir(), Partitions: 2, App: payableApp(before, func(ctx *holdfast.WorkflowContext, in payable) { old.Set(ctx, in.Customer); wait(ctx) })}
	s := startServer(t, config).waitReady()
	m := marking{c: s.Client().With(t.Context()), fatalf: t.Fatalf}
	m.want(nil, errorOnly(before.Call(m.c, "a", payable{"7"})), errorOnly(before.Submit(m.c, "open", payable{"8"})))
	s.answerWith("workflows/pay/open", `"attributes"`)
	config.App = payableApp(after, func(ctx *holdfast.WorkflowContext, _ payable) { wait(ctx) })
	wantFindings(t, checked(t, config.App, 0, "--server", s.Addr()), "open: attribute customer has no code")
	endAll(t, s)
	s = startServer(t, config).waitReady()
	m.c = s.Client().With(t.Context())
	wantErased(t, m.c, renamed, 7, holdfast.Erased{NotBegun: 1}, "other_attribute a!")
	s.says("POST", "/v1/bulk/workflows/erase?until=0s&attribute=customer=7", "", 200, `"done":1`)
	wantErased(t, m.c, renamed, 7, holdfast.Erased{})
	endAll(t, s)
}

func TestErasureByADerivedAttributeNamesOlderRunsWhoseInputGivesNone(t *testing.T) {
	before := holdfast.NewWorkflow[payable, bool]("pay")
	old := holdfast.NewAttribute[string](before, "payer")
	for name, c := range map[string]struct {
		derive func(payable) string
		doubts int
		left   []string
	}{
		"panic": {func(payable) string { panic("no account") }, 2, []string{"schedule of-c1", "other_attribute named!", "not_derived own!"}},
		"blank": {func(payable) string { return "" }, 2, []string{"schedule of-c1", "other_attribute named!", "not_derived own!"}},
		"other": {func(payable) string { return "t1" }, 1, []string{"other_attribute named!"}},
		"exit": {func(payable) string { runtime.Goexit(); return "" }, 3,
			[]string{"schedule of-c1", "schedule of-c2", "other_attribute named!", "not_derived own!", "not_derived other"}},
	} {
		t.Run(name, func(t *testing.T) {
			config := Config{DataDir: t.TempDir(), Partitions: 2, App: payableApp(before, func(ctx *holdfast.WorkflowContext, in payable) {
				if ctx.ID() == "named" {
					old.Set(ctx, in.Customer)
				}
			})}
			s := startServer(t, config).waitReady()
			m := marking{c: s.Client().With(t.Context()), fatalf: t.Fatalf}
			for id, customer := range map[string]string{"own": "c1", "named": "c1", "other": "c2"} {
				m.want(nil, errorOnly(before.Call(m.c, id, payable{customer})))
			}
			for _, customer := range []string{"c1", "c2"} {
				m.want(nil, before.PutSchedule(m.c, "of-"+customer, holdfast.Plan{When: holdfast.Every(markerDelay)}, payable{customer}))
			}
			endAll(t, s)
			after := holdfast.NewWorkflow[payable, bool]("pay")
			owner := holdfast.NewDerivedAttribute(after, "customer", c.derive)
			config.App = payableApp(after, func(*holdfast.WorkflowContext, payable) {})
			s = startServer(t, config).waitReady()
			wantErased(t, s.Client().With(t.Context()), owner, "c1", holdfast.Erased{NotBegun: c.doubts}, c.left...)
			endAll(t, s)
		})
	}
}

func TestEmptyDerivedAttributeSelectsNothingAndReplacesNothing(t *testing.T) {
	pay := holdfast.NewWorkflow[payable, bool]("pay")
	owner := holdfast.NewDerivedAttribute(pay, "customer", func(in payable) string { return in.Customer })
	app := holdfast.NewApp("payables", pay.Handle(func(ctx *holdfast.WorkflowContext, in payable) (bool, error) {
		if in.Customer != "" {
			return pay.Tail(ctx, ctx.ID(), payable{})
		}
		return true, nil
	}))
	onEachClient(t, app, func(t *testing.T, s *runningServer, m *marking) {
		m.want(nil, errorOnly(pay.Call(m.c, "tailed", payable{"ada"})))
		m.want(nil, errorOnly(pay.Call(m.c, "ownerless", payable{})))
		s.says("POST", "/v1/bulk/workflows/erase?until=0s&attribute=customer=", "", 400, "names no customer")
		wantErased(t, m.c, owner, "ada", holdfast.Erased{Runs: 1})
		s.says("GET", "/v1/workflows/pay/ownerless", "", 200, "completed")
	})
}

func TestErasureNamesAnEarlierRunOfAnotherCustomersID(t *testing.T) {
	pay := holdfast.NewWorkflow[payable, bool]("pay")
	owner := holdfast.NewDerivedAttribute(pay, "customer", func(in payable) string { return in.Customer })
	onEachClient(t, payableApp(pay, func(*holdfast.WorkflowContext, payable) {}), func(t *testing.T, s *runningServer, m *marking) {
		m.want(nil, errorOnly(pay.Call(m.c, "shared", payable{"ada"})))
		s.says("POST", "/v1/workflows/pay/shared?wait=1m&on_conflict=replace", `{"customer":"bob"}`, 200, "completed")
		wantErased(t, m.c, owner, "ada", holdfast.Erased{NotBegun: 1}, "earlier_run shared!")
		wantErased(t, m.c, owner, "cy", holdfast.Erased{})
		s.says("POST", "/v1/bulk/workflows/erase?until=0s&find=ada", "", 200, `"left":[{"type":"earlier_run","kind":"pay","key":"shared"`)
		wantErased(t, m.c, owner, "bob", holdfast.Erased{Runs: 1})
		wantErased(t, m.c, owner, "ada", holdfast.Erased{})
	})
}

func TestFindIgnoresTheEscapesOfJSON(t *testing.T) {
	config := memoryConfig(t)
	config.App = payableApp(holdfast.NewWorkflow[payable, bool]("pay"), func(*holdfast.WorkflowContext, payable) {})
	s := startServer(t, config).waitReady()
	texts := map[string]string{`Ren\u00C9`: "rené", `\ud83d\ude00 a\/b`: "😀 a/b", `{\"name\":\"Zo\\u00eb\"}`: `"zoë"`, `R\u0026D`: `R\u0026D`}
	n := 0
	for stored, wanted := range texts {
		n++
		s.says("POST", fmt.Sprint("/v1/workflows/pay/", n, "?wait=1m"), `{"customer":"`+stored+`"}`, 200, "completed")
		s.says("POST", "/v1/bulk/workflows/erase?until=0s&find="+url.QueryEscape(wanted), "", 200, `"matched":1,"done":1`)
	}
	endAll(t, s)
}

// interruptingDoor lets an entity answer just before its removal, and fails all requests after that.
type interruptingDoor struct {
	translate.Door
	beforeRemoval func()
	removed       bool
}

func (d *interruptingDoor) Do(ctx context.Context, r *msg.Request) msg.Reply {
	if d.removed {
		return msg.Reply{Err: msg.Errorf(msg.CodeUnavailable, "the server was killed")}
	}
	if d.removed = strings.Contains(string(r.Payload.Body), `"Action":"remove"`); d.removed {
		d.beforeRemoval()
	}
	return d.Door.Do(ctx, r)
}

func TestErasureThatIsRepeatedAfterAMoveErasesTheLastAnswers(t *testing.T) {
	config := Config{DataDir: t.TempDir(), Partitions: 2, App: patronApp()}
	s := startServer(t, config).waitReady()
	m := marking{c: s.Client().With(t.Context()), fatalf: t.Fatalf}
	enrol := func(key string) error {
		return errorOnly(enrolPatron.Call(m.c, "p", key, holdfast.IdempotencyKey(key)))
	}
	request := msg.Request{Operation: msg.OperationErase, Target: msg.Ref{Kind: "patron", Key: "p"}, Identity: msg.Identity{IdempotencyKey: "once"}}
	door := &interruptingDoor{Door: s.gate, beforeRemoval: func() { m.want(nil, enrol("late")) }}
	if _, err := translate.EraseTarget(t.Context(), door, request, false); err == nil {
		t.Fatal("the erasure was not interrupted")
	}
	m.want(nil, enrol("new"))
	endAll(t, s)
	config.DataDir, config.Partitions = movedDirectory(t, config.DataDir, 7), 7
	s = startServer(t, config).waitReady()
	m.c = s.Client().With(t.Context())
	m.want(nil, enrol("late"))
	if _, err := translate.EraseTarget(t.Context(), s.gate, request, false); err != nil {
		t.Fatal(err)
	}
	m.want(holdfast.ErrErased, enrol("late"))
	m.want(nil, enrol("new"))
	s.answerWith("entities/patron/p", `"new"`)
	endAll(t, s)
}

// movedDirectory moves the data of a stopped server to a new directory, as an import and an export do.
func movedDirectory(t *testing.T, from string, partitions int) (to string) {
	t.Helper()
	to = t.TempDir()
	open := func(dir string) *embedded.Site {
		site, err := embedded.OpenSite(embedded.Config{Dir: dir})
		if err != nil {
			t.Fatal(err)
		}
		return site
	}
	source, target := open(from), open(to)
	restored, _, err := Config{DataDir: from}.readMark()
	if err == nil {
		_, err = transfer.Run(t.Context(), transfer.Config{Source: source, Target: target, Partitions: partitions, Groups: 1, Amend: haltBefore(restored)})
	}
	if err = errors.Join(err, source.Close(), target.Close()); err != nil {
		t.Fatal(err)
	}
	return to
}

//go:build integration

package server

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func paymentsTo(target holdfast.SourceTarget, key string) holdfast.Part {
	return holdfast.Source("payments", holdfast.SourceRule{From: "hook/shop", To: target, Key: key})
}

func (r *runningServer) awaitPayments(claim string, holds func(connect.Source) bool) {
	r.t.Helper()
	livetest.Eventually(r.t, claim, func() bool {
		s, err := r.sources().Source(r.t.Context(), "payments")
		return err == nil && holds(s)
	})
}

func (r *runningServer) wantPaid(id string, taken uint64) {
	r.t.Helper()
	if cents, err := debts.Call(r.Client().With(r.t.Context()), id, holdfast.None); cents != 7 {
		r.t.Fatalf("run %s: got %d and %v, want 7", id, cents, err)
	}
	r.awaitPayments("each signal is taken once", func(s connect.Source) bool { return s.Taken == taken && s.Open == 0 && s.DeadLetters == 0 })
}

func checkSignalArrives(s *runningServer) {
	if err := s.sources().SetSource(s.t.Context(), "payments", connect.SourceRule{From: "hook/shop", To: "signal/debt/paid", Key: "data.order"}); err != nil {
		s.t.Fatal(err)
	}
	s.deliver("debt", "old", 0, 204)
	s.wantPaid("debt", 1)
}

func TestDeclaredSourceFollowsDeployments(t *testing.T) {
	t.Setenv("SHOP_SECRET", "old\nnew")
	c, hook := Config{DataDir: t.TempDir(), Partitions: 4}, holdfast.Webhook("shop", "stripe", "env:SHOP_SECRET")
	deploy := func(test func(*runningServer), parts ...holdfast.Part) {
		c.App = holdfast.NewApp("shop", awaitPayment, holdfast.NewApp("inner", parts...))
		s := startServer(t, c).waitReady()
		defer func() { s.ended <- s.end() }()
		test(s)
	}
	deploy(func(s *runningServer) {
		s.deliver("a", "old", 0, 204)
		s.deliver("a", "new", 0, 204)
		s.deliver("forged", "", 0, 401)
		s.wantPaid("a", 1)
		if s.sources().PauseSource(t.Context(), "payments") != nil || s.sources().SetSource(t.Context(), "payments", connect.SourceRule{From: "hook/shop", To: "topic/t"}) != nil {
			t.Fatal("an operator cannot change the source")
		}
		s.deliver("b", "old", 0, 204)
	}, hook, paymentsTo(debtPaid, "data.order"))
	deploy(func(s *runningServer) {
		s.awaitPayments("the code has set the rule, and the pause stays", func(s connect.Source) bool { return s.Paused && s.Key == "data.id" && s.Open == 1 })
		if err := s.sources().ResumeSource(t.Context(), "payments"); err != nil {
			t.Fatal(err)
		}
		s.deliver("a", "old", 0, 204)
		s.wantPaid("b", 2)
	}, hook, paymentsTo(debtPaid, "data.id"))
	deploy(func(s *runningServer) {
		s.awaitPayments("it outlives its declaration", func(s connect.Source) bool { return strings.Contains(s.Problem, "has no webhook") })
	})
	c.Hooks = []string{"shop=stripe:" + hookFile(t, "other")}
	c.Connect = hookFile(t, `{"sources":{"payments":{"from":"hook/shop","to":"signal/debt/paid","key":"data.cents"}}}`)
	deploy(func(s *runningServer) {
		s.deliver("c", "old", 0, 401)
		s.deliver("c", "other", 0, 204)
		s.wantPaid("7", 3)
		s.deliver("late", "other", 0, 204)
		s.awaitPayments("the run has ended", func(s connect.Source) bool { return s.DeadLetters == 1 })
		s.answerWith("sources/payments/letters", `"target_key":"7"`)
		if _, err := s.sources().Discard(t.Context(), "payments", 1); err != nil {
			t.Fatal(err)
		}
	}, hook, paymentsTo(debtPaid, "data.id"))

	// The check leaves out the ended runs, which have waited for the signal.
	deaf := holdfast.NewWorkflow[holdfast.Void, int64]("debt").Handle(func(*holdfast.WorkflowContext, holdfast.Void) (int64, error) { return 0, nil })
	if found := checked(t, holdfast.NewApp("shop", deaf), 0, "--open-only", "--data", c.DataDir); len(found) != 1 || !strings.Contains(found[0].Problem, "signal/debt/paid") {
		t.Errorf("got %+v, want a warning about the target", found)
	}
	if found := checked(t, holdfast.NewApp("shop", deaf, paymentsTo(holdfast.NewTopic[sale]("t"), "")), 0, "--open-only", "--data", c.DataDir); len(found) > 0 {
		t.Errorf("got %+v, want nothing, because the code replaces the rule", found)
	}
	checked(t, holdfast.NewApp("shop", awaitPayment, paymentsTo(debtPaid, "order")), 2, "--data", c.DataDir)
}

func TestMistakesInDeclaredSourcesStopTheStartAndShowNoSecret(t *testing.T) {
	t.Setenv("SHOP_SECRET", "hush!")
	for want, parts := range map[string]holdfast.Parts{
		"read the file of secrets":           {holdfast.Webhook("shop", "stripe", "hush")},
		"invalid value":                      {holdfast.Webhook("shop", "hush", "stripe")},
		"environment variable has 0 secrets": {holdfast.Webhook("shop", "stripe", "env:hush")},
		"line 1 of the environment variable": {holdfast.Webhook("shop", "standard", "env:SHOP_SECRET")},
		`webhook "a/b"`:                      {holdfast.Webhook("a/b", "stripe", "hush")},
		"has no webhook":                     {paymentsTo(debts, "")},
		"has no key":                         {paymentsTo(debtPaid, "")},
		"declared twice":                     {paymentsTo(debts, ""), paymentsTo(debts, "")},
		"does not serve its target":          {paymentsTo(sales, "")},
		"set To":                             {paymentsTo(nil, "")},
	} {
		_, err := New(Config{App: holdfast.NewApp("shop", awaitPayment, parts), DataDir: t.TempDir()})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestRenamedSourceIsReportedUntilOneIsDeleted(t *testing.T) {
	t.Setenv("SHOP_SECRET", "old")
	const problem = "sources payments and renamed have the same origin, target and key"
	appWith := func(name string) *holdfast.App {
		return holdfast.NewApp("shop", awaitPayment, holdfast.Webhook("shop", "stripe", "env:SHOP_SECRET"),
			holdfast.Source(name, holdfast.SourceRule{From: "hook/shop", To: debtPaid, Key: "data.order"}))
	}
	var log livetest.Buffer
	c := Config{DataDir: t.TempDir(), Partitions: 4, App: appWith("payments"), Logger: slog.New(slog.NewTextHandler(&log, nil))}
	endAll(t, startServer(t, c).waitReady())
	wantFindings(t, checked(t, c.App, 0, "--data", c.DataDir))
	c.App = appWith("renamed")
	wantFindings(t, checked(t, c.App, 1, "--data", c.DataDir), "payments: "+problem)

	s := startServer(t, c).waitReady()
	defer endAll(t, s)
	livetest.Eventually(t, "the line in the log", func() bool { return strings.Contains(log.String(), problem) })
	for _, path := range []string{"overview", "sources", "sources/payments", "sources/renamed"} {
		s.answerWith(path, problem)
	}
	wantFindings(t, checked(t, holdfast.NewApp("shop", awaitPayment), 0, "--server", s.Addr()), "payments: "+problem)
	s.does("DELETE sources/payments")
	wantFindings(t, checked(t, c.App, 0, "--server", s.Addr()))
	if text := s.answerWith("sources", "renamed"); strings.Contains(text, problem) {
		t.Errorf("got %s, want no problem", text)
	}
}

package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/server"

	"snippets/check"
)

// bank charges once for each key, and loses the response to each first request.
type bank map[string]int

func (b bank) charge(_ context.Context, key string, p Payment) (string, error) {
	if p.Card == "expired" {
		return "", ErrDeclined
	}
	if _, known := b[key]; !known {
		b[key] = p.Cents
		return "", errors.New("connection reset")
	}
	return "receipt", nil
}

func (b bank) total() (cents int) {
	for _, charged := range b {
		cents += charged
	}
	return cents
}

func TestInvoiceIsPaidOnceAfterADecline(t *testing.T) {
	charges := bank{}
	holdfasttest.Once(t, app(Partners{Charge: charges.charge}), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		if _, err := payInvoice(c, "i-1", Payment{Card: "expired", Cents: 500}); !errors.Is(err, ErrDeclined) {
			t.Fatalf("got %v, want a decline", err)
		}
		for range 2 {
			_, err := payInvoice(c, "i-1", Payment{Card: "visa", Cents: 500})
			check.NoError(t, err)
			w.Sleep(c, 30*24*time.Hour)
		}
		if _, err := payInvoice(c, "i-1", Payment{Card: "another", Cents: 500}); !errors.Is(err, holdfast.ErrConflict) {
			t.Errorf("a second card: got %v, want a conflict", err)
		}
		if got := charges.total(); got != 500 {
			t.Errorf("got charges of %d, want 500", got)
		}
	})
}

func TestRestartedPaymentChargesOnce(t *testing.T) {
	charges := bank{}
	holdfasttest.Once(t, app(Partners{Charge: charges.charge}), func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		_, err := payInvoice(c, "i-1", Payment{Card: "visa", Cents: 500})
		check.NoError(t, err)

		check.NoError(t, Pay.RestartWith(c, "i-1", holdfast.RestartOptions{Force: true}))
		if _, err := Pay.Result(c, "i-1"); err != nil || charges.total() != 500 {
			t.Errorf("got %v and charges of %d, want 500", err, charges.total())
		}
	})
}

func TestCancelledPaymentReportsItsCharge(t *testing.T) {
	charges := bank{}
	holdfasttest.Once(t, app(Partners{Charge: charges.charge}), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		if completed := check.CancelEverywhere(t, w, c, Pay, Payment{Card: "visa", Cents: 1}); completed != charges.total() {
			t.Errorf("got %d completed runs for %d charges", completed, charges.total())
		}
	})
}

func TestReconcilerAppliesTheLastChangeOfEachBurst(t *testing.T) {
	var applied []int
	apply := func(_ context.Context, c Change) error {
		applied = append(applied, c.Size)
		if c.Size == 3 {
			return holdfast.ErrInvalidArgument
		}
		return nil
	}
	holdfasttest.Once(t, app(Partners{Apply: apply}), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		for size := 1; size <= 6; size++ {
			check.NoError(t, resize(c, "eu", size))
			w.Sleep(c, time.Second)
			if size%3 == 0 {
				w.Sleep(c, time.Minute)
			}
		}
		if want := []int{3, 6}; !slices.Equal(applied, want) {
			t.Errorf("got %v, want %v", applied, want)
		}
	})
}

// The changes never pause for five seconds, so only the limit of a minute ends a burst.
func TestReconcilerKeepsUpWithEndlessChanges(t *testing.T) {
	var applied []int
	apply := func(_ context.Context, c Change) error {
		applied = append(applied, c.Size)
		return nil
	}
	holdfasttest.Once(t, app(Partners{Apply: apply}), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		for size := 1; size <= 150; size++ {
			check.NoError(t, resize(c, "eu", size))
			w.Sleep(c, time.Second)
		}
		w.Sleep(c, time.Minute)
		if len(applied) != 3 || applied[2] != 150 {
			t.Errorf("got %v, want three changes that end with 150", applied)
		}
	})
}

func TestCustomerIsBilledEachNightExceptInAPause(t *testing.T) {
	charges := bank{}
	holdfasttest.Once(t, app(Partners{Charge: charges.charge}), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		check.NoError(t, subscribe(c, "acme", "Europe/Berlin", Payment{Card: "visa", Cents: 100}))
		w.Sleep(c, 3*24*time.Hour)
		check.NoError(t, Bill.PauseSchedule(c, "acme"))
		w.Sleep(c, 2*24*time.Hour)
		check.NoError(t, Bill.ResumeSchedule(c, "acme"))
		w.Sleep(c, 24*time.Hour)

		if got := charges.total(); got != 400 {
			t.Errorf("got charges of %d, want 400", got)
		}
	}, holdfasttest.StartAt(time.Date(2027, 3, 1, 12, 0, 0, 0, time.UTC)))
}

// The tests below show Holdfast's side of the rows in the page's tables.

type void = holdfast.Void

var (
	job   = holdfast.NewWorkflow[string, string]("job")
	child = holdfast.NewWorkflow[string, string]("child")
	work  = holdfast.NewActivity[string, string]("work")
)

func echo(_ context.Context, in string) (string, error) { return in, nil }

// calling binds job to one call of work.
func calling(options ...holdfast.ActivityOption) holdfast.Part {
	return job.Handle(func(ctx *holdfast.WorkflowContext, in string) (string, error) { return work.Call(ctx, in, options...) })
}

// serve runs a real server on a directory while use runs.
func serve(t *testing.T, dir string, app *holdfast.App, use func(c *holdfast.ClientContext)) {
	s, err := server.New(server.Config{App: app, DataDir: dir, Logger: slog.New(slog.DiscardHandler)})
	check.NoError(t, err)
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	ended := make(chan error)
	go func() { ended <- s.Run(ctx) }()
	defer func() {
		stop()
		check.NoError(t, <-ended)
	}()
	use(s.Client().With(ctx))
}

// awaitStatus returns the first status of a run of job that is wanted.
func awaitStatus(t *testing.T, c *holdfast.ClientContext, id string, wanted func(holdfast.WorkflowStatus) bool) holdfast.WorkflowStatus {
	for {
		status, err := job.Status(c, id)
		check.NoError(t, err)
		if wanted(status) {
			return status
		}
	}
}

func TestChangedInputParksARunUnlessItVaries(t *testing.T) {
	type dated struct {
		Day string
		At  time.Time
		ID  string
	}
	proceed := holdfast.NewSignal[void](job, "proceed")
	var recorded func() // an attempt begins only after its step is durable
	version := func(layout string, options ...holdfast.HandleOption) *holdfast.App {
		report := holdfast.NewActivity[dated, string]("report", options...)
		return holdfast.NewApp("shop",
			report.Handle(func(_ context.Context, in dated) (string, error) {
				recorded()
				return in.Day, nil
			}),
			job.Handle(func(ctx *holdfast.WorkflowContext, _ string) (string, error) {
				day := report.Start(ctx, dated{Day: ctx.Now().Format(layout), At: ctx.Now(), ID: ctx.NewID()})
				if _, err := proceed.Receive(ctx).Await(ctx); err != nil {
					return "", err
				}
				return day.Await(ctx)
			}))
	}

	for _, row := range []struct {
		name   string
		next   *holdfast.App
		parked bool
	}{
		{"the same code", version(time.DateOnly), false},
		{"another format", version(time.RFC822), true},
		{"another format with Varies", version(time.RFC822, holdfast.Varies("Day")), false},
	} {
		dir := t.TempDir()
		serve(t, dir, version(time.DateOnly), func(c *holdfast.ClientContext) {
			var waiting context.Context
			waiting, recorded = context.WithCancel(c)
			_, err := job.Submit(c, "1", "")
			check.NoError(t, err)
			<-waiting.Done()
		})
		serve(t, dir, row.next, func(c *holdfast.ClientContext) {
			check.NoError(t, proceed.Submit(c, "1", holdfast.None))
			got := awaitStatus(t, c, "1", func(s holdfast.WorkflowStatus) bool { return s.Parked != "" || !s.EndedAt.IsZero() })
			if row.parked != strings.Contains(got.Parked, "Day") || row.parked == (got.Status == "completed") {
				t.Errorf("%s: got %+v, want parked = %t", row.name, got, row.parked)
			}
		})
	}
}

func TestSecondStartFollowsTheTableOfPolicies(t *testing.T) {
	const conflict = "conflict"
	for _, row := range []struct {
		policy holdfast.ConflictPolicy
		ended  bool
		input  string
		want   string // the input and the hour of the run that answers
	}{
		{holdfast.Attach, false, "a", "a0"}, {holdfast.Attach, true, "a", "a0"},
		{holdfast.Attach, false, "b", conflict}, {holdfast.Attach, true, "b", conflict},
		{holdfast.Renew, false, "b", "a0"}, {holdfast.Renew, true, "a", "a3"},
		{holdfast.RejectIfOpen, false, "a", conflict}, {holdfast.RejectIfOpen, true, "a", "a3"},
		{holdfast.Reject, false, "a", conflict}, {holdfast.Reject, true, "a", conflict},
	} {
		app := holdfast.NewApp("shop", job.Handle(func(ctx *holdfast.WorkflowContext, in string) (string, error) {
			began := fmt.Sprint(in, ctx.Now().UTC().Hour())
			return began, ctx.Sleep(2 * time.Hour)
		}))
		holdfasttest.Once(t, app, func(w *holdfasttest.World, c *holdfast.ClientContext) {
			_, err := job.Submit(c, "1", "a")
			check.NoError(t, err)
			w.Sleep(c, time.Hour)
			if row.ended {
				w.Sleep(c, 2*time.Hour)
			}

			got, err := job.Call(c, "1", row.input, holdfast.OnConflict(row.policy))
			if errors.Is(err, holdfast.ErrConflict) {
				got = conflict
			}
			if got != row.want {
				t.Errorf("%+v: got %q and %v", row, got, err)
			}
		})
	}
}

func TestAbandonedChildStartsAfterItsParentOrIsADeadLetter(t *testing.T) {
	app := holdfast.NewApp("shop",
		child.Handle(func(ctx *holdfast.WorkflowContext, in string) (string, error) { return in, ctx.Sleep(time.Hour) }),
		job.Handle(func(ctx *holdfast.WorkflowContext, in string) (string, error) {
			child.Start(ctx, "only", in, holdfast.OnParentClose(holdfast.AbandonChild))
			return "", nil
		}))
	holdfasttest.Run(t, app, func(w *holdfasttest.World) {
		w.Do(func(c *holdfast.ClientContext) {
			for _, id := range []string{"first", "second"} {
				if _, err := job.Call(c, id, id); err != nil {
					w.Fatalf("the %s parent: %v", id, err)
				}
				w.Sleep(c, time.Minute)
			}
			if got, err := child.Result(c, "only"); got != "first" {
				w.Fatalf("got %q and %v from the child", got, err)
			}
		})
		w.Finally("the refused start is a dead letter", func(s holdfasttest.State) bool {
			letters := s.DeadLetters()
			return len(letters) == 1 && letters[0].Message.Kind == "child"
		})
	}, holdfasttest.Seeds(3))
}

func TestEmptyActivityBoundsOnlyTheWaitForAWorker(t *testing.T) {
	builders, probe := holdfast.Pool("builders"), holdfast.NewActivity[void, void]("probe")
	slow := func(ctx context.Context, in string) (string, error) {
		if holdfast.AttemptFrom(ctx).Number == 1 {
			return "", holdfast.RetryAfter(errors.New("still working"), time.Hour)
		}
		return in, nil
	}
	app := holdfast.NewApp("shop", work.Handle(slow, builders),
		probe.Handle(func(context.Context, void) (void, error) { return holdfast.None, nil }, builders),
		job.Handle(func(ctx *holdfast.WorkflowContext, pool string) (string, error) {
			if _, err := probe.Call(ctx, holdfast.None, holdfast.Pool(pool), holdfast.Within(time.Minute)); err != nil {
				return "", err
			}
			return work.Call(ctx, "", holdfast.Pool(pool))
		}))

	for _, row := range []struct {
		pool    string
		workers int
		want    error
	}{{"builders", 1, nil}, {"builders", 0, holdfast.ErrDeadline}, {"builders/away", 1, holdfast.ErrDeadline}} {
		holdfasttest.Once(t, app, func(_ *holdfasttest.World, c *holdfast.ClientContext) {
			if _, err := job.Call(c, "1", row.pool); !errors.Is(err, row.want) {
				t.Errorf("%+v: got %v", row, err)
			}
		}, holdfasttest.Workers("builders", row.workers))
	}
}

func TestEachLimitGivesErrDeadline(t *testing.T) {
	hang := func(ctx context.Context, _ string) (string, error) {
		<-ctx.Done()
		return "", ctx.Err()
	}
	const short = 200 * time.Millisecond
	twice, unserved := holdfast.Retry{Attempts: 2}, holdfast.Pool("unserved")
	for name, row := range map[string]struct {
		options []holdfast.ActivityOption
		begun   bool // so AtMostOnce cannot know the outcome
	}{
		"Timeout":                {options: []holdfast.ActivityOption{holdfast.Timeout(short), twice}},
		"HeartbeatTimeout":       {options: []holdfast.ActivityOption{holdfast.HeartbeatTimeout(short), twice}},
		"Within":                 {options: []holdfast.ActivityOption{holdfast.Within(short)}},
		"AtMostOnce, not begun":  {options: []holdfast.ActivityOption{holdfast.AtMostOnce(), holdfast.Within(short), unserved}},
		"AtMostOnce, when begun": {options: []holdfast.ActivityOption{holdfast.AtMostOnce(), holdfast.Timeout(short)}, begun: true},
	} {
		serve(t, t.TempDir(), holdfast.NewApp("shop", calling(), work.Handle(hang, row.options...)), func(c *holdfast.ClientContext) {
			_, err := job.Call(c, "1", "")
			if c.Err() != nil || errors.Is(err, holdfast.ErrDeadline) == row.begun || errors.Is(err, holdfast.ErrOutcomeUnknown) != row.begun {
				t.Errorf("%s: got %v", name, err)
			}
		})
	}
}

func TestArgumentsAreOneStructOrVoid(t *testing.T) {
	type terms struct{ A, B int }
	sum, none := holdfast.NewActivity[terms, int]("sum"), holdfast.NewWorkflow[void, int]("none")
	app := holdfast.NewApp("shop",
		sum.Handle(func(_ context.Context, in terms) (int, error) { return in.A + in.B, nil }),
		none.Handle(func(ctx *holdfast.WorkflowContext, _ void) (int, error) { return sum.Call(ctx, terms{2, 3}) }))
	holdfasttest.Once(t, app, func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		if got, err := none.Call(c, "1", holdfast.None); got != 5 {
			t.Errorf("got %d and %v, want 5", got, err)
		}
	})
}

func TestPlainJSONAdmitsAFieldThatIsAnInterface(t *testing.T) {
	type query struct {
		Table  string
		Filter fmt.Stringer
	}
	version := func(options ...holdfast.HandleOption) *holdfast.App {
		list := holdfast.NewActivity[query, string]("list", options...)
		return holdfast.NewApp("shop",
			list.Handle(func(_ context.Context, q query) (string, error) { return q.Table, nil }),
			job.Handle(func(ctx *holdfast.WorkflowContext, in string) (string, error) {
				return list.Call(ctx, query{Table: in})
			}))
	}

	if err := version().Validate(); err == nil || !strings.Contains(err.Error(), "Filter") {
		t.Errorf("got %v, want a refusal of the field", err)
	}
	holdfasttest.Once(t, version(holdfast.WithCodec(holdfast.PlainJSON())), func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		if got, err := job.Call(c, "1", "payments"); got != "payments" {
			t.Errorf("got %q and %v", got, err)
		}
	})
}

func TestOnceRetriesAFailingFakeUntilItsErrorIsDeclared(t *testing.T) {
	attempts, failure := 0, errors.New("down")
	failing := work.Handle(func(context.Context, string) (string, error) {
		attempts++
		return "", failure
	})
	holdfasttest.Once(t, holdfast.NewApp("shop", calling(), work.Handle(echo)), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		run, err := job.Submit(c, "1", "")
		check.NoError(t, err)
		w.Sleep(c, 10*time.Minute)
		if status, err := job.Status(c, "1"); attempts <= 10 || status.Status != "running" {
			t.Errorf("got %d attempts, %+v and %v, want an open run after more than ten", attempts, status, err)
		}

		failure = ErrDeclined
		if _, err := run.Await(c); !errors.Is(err, ErrDeclined) {
			t.Errorf("got %v, want the declared error", err)
		}
	}, holdfasttest.Fakes(failing))
}

func TestAnIDIsUnknownToOtherWorkflows(t *testing.T) {
	holdfasttest.Once(t, app(Partners{Charge: bank{}.charge}), func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		check.NoError(t, subscribe(c, "acme", "UTC", Payment{}))
		_, err := Bill.Call(c, "b-1", Payment{})
		check.NoError(t, err)

		if _, err := Pay.Status(c, "b-1"); !errors.Is(err, holdfast.ErrNotFound) {
			t.Errorf("the run: got %v, want none", err)
		}
		if err := Pay.DeleteSchedule(c, "acme"); !errors.Is(err, holdfast.ErrNotFound) {
			t.Errorf("the schedule: got %v, want none", err)
		}
		check.NoError(t, Bill.DeleteSchedule(c, "acme"))
	})
}

func TestRemoteCallsAWorkflowOfAnotherApplication(t *testing.T) {
	other := holdfast.NewApp("other", child.Handle(func(ctx *holdfast.WorkflowContext, in string) (string, error) {
		return in + " shipped", ctx.Sleep(time.Hour)
	}))
	own := holdfast.NewApp("shop", holdfast.Remote("other", holdfast.Dial("http://127.0.0.1:0"), child), // a simulation never dials
		job.Handle(func(ctx *holdfast.WorkflowContext, in string) (string, error) { return child.Call(ctx, "", in) }))
	holdfasttest.Once(t, own, func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		if got, err := job.Call(c, "1", "tea"); got != "tea shipped" {
			t.Errorf("got %q and %v", got, err)
		}
	}, holdfasttest.Remotes(other))
}

func TestCallOfAnotherPoolParksItsRun(t *testing.T) {
	app := holdfast.NewApp("shop", calling(holdfast.Pool("gpu")), work.Handle(echo, holdfast.Pool("builders")))
	serve(t, t.TempDir(), app, func(c *holdfast.ClientContext) {
		_, err := job.Submit(c, "1", "")
		check.NoError(t, err)
		got := awaitStatus(t, c, "1", func(s holdfast.WorkflowStatus) bool { return s.Parked != "" })
		if !strings.Contains(got.Parked, "gpu") || !strings.Contains(got.Parked, "builders") {
			t.Errorf("got the reason %q, want both pools in it", got.Parked)
		}
	})
}

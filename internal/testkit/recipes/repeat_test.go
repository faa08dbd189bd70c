//go:build integration

package recipes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

type Try struct {
	Trip  string
	Token string // names one reservation; book sets it
}

var (
	Insist  = holdfast.NewWorkflow[Try, string]("insist")
	Book    = holdfast.NewWorkflow[Try, string]("book")
	Reserve = holdfast.NewActivity[Try, string]("reserve")
	Release = holdfast.NewActivity[Try, holdfast.Void]("release")

	ErrNoSeat = holdfast.NewError("no_seat", holdfast.Conflict)
)

const triesMax = 20

func insist(ctx *holdfast.WorkflowContext, try Try) (string, error) {
	for tries := 1; ; tries++ {
		seat, err := Book.Call(ctx, ctx.ID(), try, holdfast.OnConflict(holdfast.RenewIfFailed))
		if !errors.Is(err, ErrNoSeat) || tries == triesMax {
			return seat, err
		}
		if err := ctx.Sleep(time.Minute); err != nil {
			return "", err
		}
	}
}

func book(ctx *holdfast.WorkflowContext, try Try) (string, error) {
	try.Token = ctx.NewID()
	ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error {
		_, err := Release.Call(ctx, try)
		return err
	})
	return Reserve.Call(ctx, try)
}

type Series struct {
	Next        time.Time
	Pass, Count int
}

var (
	Hourly = holdfast.NewLoop[Series]("hourly")
	Report = holdfast.NewWorkflow[int, holdfast.Void]("report")
)

func hourly(ctx *holdfast.WorkflowContext, s *Series) (done bool, err error) {
	if s.Count <= 0 {
		return true, nil
	}
	if err := ctx.Until(s.Next); err != nil {
		return false, err
	}
	s.Pass++
	s.Next = s.Next.Add(time.Hour)
	_, err = Report.Call(ctx, ctx.ID(), s.Pass, holdfast.OnConflict(holdfast.RejectIfOpen))
	return s.Pass >= s.Count, err
}

// bookings returns an app whose first reservations fail with an error.
func bookings(failures int, reserveErr, releaseErr error) *holdfast.App {
	return holdfast.NewApp("trips", Insist.Handle(insist), Book.Handle(book), counting,
		Reserve.Handle(func(ctx context.Context, _ Try) (string, error) {
			tries, err := increment.Call(holdfast.ClientFrom(ctx), "reserved", holdfast.None)
			if err != nil {
				return "", err
			}
			if tries <= failures {
				return "", reserveErr
			}
			return "12A", nil
		}),
		Release.Handle(func(ctx context.Context, _ Try) (holdfast.Void, error) {
			if _, err := increment.Call(holdfast.ClientFrom(ctx), "released", holdfast.None); err != nil {
				return holdfast.None, err
			}
			return holdfast.None, releaseErr
		}))
}

// wantSteps checks the activities in the history of a run, with their inputs. Run 0 is the present one.
func wantSteps(f failer, c *holdfast.ClientContext, of holdfast.Ref, run uint64, want ...string) {
	conn := client.FromContext(holdfasttest.ActivityContext(c))
	request := client.Request{Operation: client.History, Kind: of.Kind, Key: of.Key, Run: run}
	reply, err := conn.Invoke(c, request)
	must(f, err)
	var history struct{ Entries []answer.Entry }
	must(f, json.Unmarshal(reply.Body, &history))

	var got []string
	for _, entry := range history.Entries {
		for _, step := range entry.Steps {
			if step.Kind == "activity" {
				got = append(got, step.Name+" "+string(step.Input))
			}
		}
	}
	if !slices.Equal(got, want) {
		f.Fatalf("run %d of %v has the steps %q, want %q", run, of, got, want)
	}
}

func TestWorkflowIsRetriedUnderOneID(t *testing.T) {
	withFaults(t, bookings(12, ErrNoSeat, nil), func(w *holdfasttest.World, c *holdfast.ClientContext) {
		if seat, err := Insist.Call(c, "rome", Try{Trip: "Rome"}); seat != "12A" || err != nil {
			w.Fatalf("got %q and %v, want the seat", seat, err)
		}
		wantCount(w, c, "reserved", 13)
		wantCount(w, c, "released", 12)

		runs, err := Book.Runs(c, "rome")
		if len(runs) != 11 {
			w.Fatalf("got %d runs and %v, want tries 3 to 13", len(runs), err)
		}
		for n, run := range runs {
			if try := uint64(n + 3); run.Count != try || errors.Is(run.Error, ErrNoSeat) != (try < 13) {
				w.Fatalf("try %d is listed as number %d with the error %v", try, run.Count, run.Error)
			}
		}
	})
}

func TestStepsOfAnEarlierTryAreReadable(t *testing.T) {
	var tokens []string
	release := Release.Handle(func(_ context.Context, try Try) (holdfast.Void, error) {
		tokens = append(tokens, try.Token)
		return holdfast.None, nil
	})
	holdfasttest.Once(t, bookings(12, ErrNoSeat, nil), func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		_, err := Insist.Call(c, "rome", Try{Trip: "Rome"})
		must(t, err)
		runs, err := Book.Runs(c, "rome")
		must(t, err)

		third := ` {"Trip":"Rome","Token":"` + tokens[2] + `"}`
		wantSteps(t, c, Book.Ref("rome"), runs[0].Run, "reserve"+third, "release"+third)
	}, holdfasttest.Fakes(release))
}

func TestRetriesEndUnlessAnotherTryIsSafe(t *testing.T) {
	for name, test := range map[string]struct {
		reserve, release, want error
		tries                  int
	}{
		"another error":       {holdfast.ErrNotFound, nil, holdfast.ErrNotFound, 1},
		"unknown outcome":     {errors.Join(ErrNoSeat, holdfast.ErrOutcomeUnknown), nil, holdfast.ErrOutcomeUnknown, 1},
		"failed compensation": {ErrNoSeat, holdfast.ErrConflict, ErrNoSeat, 1},
		"last try":            {ErrNoSeat, nil, ErrNoSeat, triesMax},
	} {
		t.Run(name, func(t *testing.T) {
			holdfasttest.Once(t, bookings(100, test.reserve, test.release), func(_ *holdfasttest.World, c *holdfast.ClientContext) {
				if _, err := Insist.Call(c, "rome", Try{}); !errors.Is(err, test.want) {
					t.Errorf("got %v, want %v", err, test.want)
				}
				wantCount(t, c, "reserved", test.tries)
			})
		})
	}
}

var (
	collect    = holdfast.NewActivity[int, holdfast.Void]("collect")
	collecting = collect.Handle(func(context.Context, int) (holdfast.Void, error) { return holdfast.None, nil })
)

func TestLoopRunsANumberOfTimesAndKeepsItsPasses(t *testing.T) {
	app := holdfast.NewApp("reports", Hourly.Handle(hourly), collecting,
		Report.Handle(func(ctx *holdfast.WorkflowContext, pass int) (holdfast.Void, error) { return collect.Call(ctx, pass) }))
	series := func(w *holdfasttest.World, c *holdfast.ClientContext) []holdfast.KeptRun {
		start := w.Now()
		_, err := Hourly.Call(c, "sales", Series{Next: start.Add(time.Hour), Count: 13})
		must(w, err)

		runs, err := Report.Runs(c, "sales")
		if len(runs) != 11 {
			w.Fatalf("got %d runs and %v, want passes 3 to 13", len(runs), err)
		}
		for n, run := range runs {
			if after := run.StartedAt.Sub(start); int(run.Count) != n+3 || after.Round(time.Hour) != time.Duration(n+3)*time.Hour {
				w.Fatalf("pass %d is listed as number %d, after %v", n+3, run.Count, after)
			}
		}
		return runs
	}

	holdfasttest.Once(t, app, func(w *holdfasttest.World, c *holdfast.ClientContext) {
		wantSteps(t, c, Report.Ref("sales"), series(w, c)[0].Run, "collect 3")
	})
	withFaults(t, app, func(w *holdfasttest.World, c *holdfast.ClientContext) { series(w, c) })
}

func TestTailToANewIDKeepsEachPass(t *testing.T) {
	id := func(pass int) string { return fmt.Sprint("sales-", pass) }
	app := holdfast.NewApp("reports", collecting, Report.Handle(func(ctx *holdfast.WorkflowContext, pass int) (holdfast.Void, error) {
		if _, err := collect.Call(ctx, pass); err != nil || pass == 3 {
			return holdfast.None, err
		}
		return Report.Tail(ctx, id(pass+1), pass+1)
	}))

	holdfasttest.Once(t, app, func(_ *holdfasttest.World, c *holdfast.ClientContext) {
		_, err := Report.Call(c, id(1), 1)
		must(t, err)
		for pass := 1; pass <= 3; pass++ {
			wantSteps(t, c, Report.Ref(id(pass)), 0, fmt.Sprint("collect ", pass))
		}
	})
}

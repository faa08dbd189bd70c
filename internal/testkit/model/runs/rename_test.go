//go:build integration

package runs

import (
	"context"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the family script.Renames.

// tenfold is one level of a type with 1,110 fields, like that of an SDK.
type tenfold[T any] struct {
	FirstOfItsLevel, SecondOfItsLevel, ThirdOfItsLevel, FourthOfItsLevel, FifthOfItsLevel  T
	SixthOfItsLevel, SeventhOfItsLevel, EighthOfItsLevel, NinthOfItsLevel, TenthOfItsLevel T
}

type (
	manifest = *tenfold[tenfold[tenfold[int]]]

	jobInCents struct {
		Cents    int
		Sleep    time.Duration
		Manifest manifest
	}
	renamedJob struct {
		Amount   int
		Sleep    time.Duration
		Manifest manifest
	}
)

func jobOf[In any](n int) holdfast.Workflow[In, int] {
	return holdfast.NewWorkflow[In, int](fmt.Sprint("job-", n))
}

// jobsApp has runs that sleep, and return their price.
func jobsApp[In any](kinds int, read func(In) (int, time.Duration)) func(context.Context) *holdfast.App {
	var jobs holdfast.Parts
	for n := range kinds {
		jobs = append(jobs, jobOf[In](n).Handle(func(ctx flow, in In) (int, error) {
			price, sleep := read(in)
			return price, ctx.Sleep(sleep)
		}))
	}
	app := holdfast.NewApp("jobs", jobs)
	return func(context.Context) *holdfast.App { return app }
}

// renameField executes a case. The price of each job is its line.
func renameField(s *site) history {
	kinds := s.root.Int("n")
	original := jobsApp(kinds, func(in jobInCents) (int, time.Duration) { return in.Cents, in.Sleep })
	s.start(original)
	defer s.crash()

	var jobs []*script.Node
	for _, n := range s.root.Body {
		if n.Op == "crash" {
			s.crash()
			s.start(original)
		} else if n.Int("n") < kinds {
			jobs = append(jobs, n)
			s.must(errorOf(jobOf[jobInCents](n.Int("n")).Submit(s.client, itemOf(n), jobInCents{Cents: n.Line, Sleep: n.Time("for")})))
		}
	}

	s.shutDown()
	s.start(jobsApp(kinds, func(in renamedJob) (int, time.Duration) { return in.Amount, in.Sleep }))
	pass(time.Minute)
	s.shutDown()
	s.start(original)

	for _, n := range jobs {
		price, err := jobOf[jobInCents](n.Int("n")).Result(s.client, itemOf(n))
		s.compare(n.Line, "the price", s.outcomeOf(fmt.Sprint(price), err), fmt.Sprint(n.Line))
	}
	return history{records: s.partner.recorded()}
}

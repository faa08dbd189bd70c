//go:build integration

package bench

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

var (
	digest      = holdfast.NewWorkflow[int, int]("digest")
	digestNote  = holdfast.NewSignal[int](digest, "note")
	digestCount = holdfast.NewQuery[int, int](digest, "count")
)

// serveDigest serves a workflow that receives some signals, and then sleeps for an hour. It counts its executions.
func serveDigest(b *testing.B, executions *atomic.Int64) *stage {
	// With an edition, the partition also has to find out whether a loaded run is outdated.
	return newStage(b, digest.Handle(func(ctx *holdfast.WorkflowContext, signals int) (int, error) {
		executions.Add(1)
		count := 0
		digestCount.Answer(ctx, func(int) (int, error) { return count, nil })
		for ; count < signals; count++ {
			if _, err := digestNote.Receive(ctx).Await(ctx); err != nil {
				return 0, err
			}
		}
		return count, ctx.Sleep(time.Hour)
	}).Edition(2))
}

// lengthen adds entries to the journal of a digest. Each query waits for its signal, so no two signals share an entry.
func (s *stage) lengthen(id string, entries int) {
	for n := range entries {
		s.must(digestNote.Submit(s.client, id, n))
		s.must(errorOf(digestCount.Call(s.client, id, 0)))
	}
}

// How many replays do the signals to a sleeping run with 32 entries or more cost, and what does one cost beside
// a signal to a run that waits for it? Each round sends 400 to each. Use -benchtime 5x.
func BenchmarkSignalsToASleeper(b *testing.B) {
	const signals = 400
	var executions atomic.Int64
	s := serveDigest(b, &executions)
	for id, awaited := range map[string]int{"sleeper": 0, "receiver": 1 << 30} {
		s.must(errorOf(digest.Submit(s.client, id, awaited)))
		s.lengthen(id, 32)
	}

	var sleeper, receiver samples
	before := executions.Load()
	for b.Loop() {
		s.round(&sleeper, signals, func() error { return digestNote.Submit(s.client, "sleeper", 0) })
		s.round(&receiver, signals, func() error { return digestNote.Submit(s.client, "receiver", 0) })
	}
	s.must(errorOf(digestCount.Call(s.client, "sleeper", 0))) // it waits for the last turn

	b.ReportMetric(float64(executions.Load()-before), "replays")
	b.ReportMetric(medianOf(sleeper.microseconds), "cpu-µs/signal")
	b.ReportMetric(sleeper.times(&receiver), "times-a-receiver")
}

// What does a query to an open run with 5,000 entries cost after a restart, when the run has had no turn yet?
// Each round makes 2,000 before a restart, and as many after it. Use -benchtime 5x.
func BenchmarkQueryAfterARestart(b *testing.B) {
	const queries = 2000
	s := serveDigest(b, new(atomic.Int64))
	s.must(errorOf(digest.Submit(s.client, "long", 1<<30)))
	s.lengthen("long", 5000)
	query := func() error { return errorOf(digestCount.Call(s.client, "long", 0)) }

	var before, after samples
	for b.Loop() {
		s.lengthen("long", 1)
		s.round(&before, queries, query)

		s.restart()
		s.must(query()) // the first one has to replay the run
		s.round(&after, queries, query)
	}

	b.ReportMetric(medianOf(before.microseconds), "cpu-µs/before")
	b.ReportMetric(medianOf(after.microseconds), "cpu-µs/after")
	b.ReportMetric(after.times(&before), "times-before")
}

package activity_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/activity"
	"github.com/holdfast-io/holdfast/internal/program"
)

// instant is a program whose activity returns at once, or after a wait.
type instant struct{ wait time.Duration }

func (*instant) Describe() program.Description {
	return program.Description{Activities: []program.Activity{{Name: "one"}}}
}

func (*instant) Turn(context.Context, *msg.Turn) *msg.Outcome { return nil }

func (p *instant) Perform(_ context.Context, t *msg.TaskRun, _ func(msg.Payload)) *msg.TaskOutcome {
	if p.wait > 0 {
		time.Sleep(p.wait)
	}
	return &msg.TaskOutcome{Target: t.Target, Name: t.Task.Name(), Attempt: t.Task.Attempt}
}

// BenchmarkAttempt measures the cost of the pool per attempt, by the size of a batch,
// with and without a timeout, and with activities that wait for a millisecond. One
// goroutine submits batches, as a loop does, and waits for each.
func BenchmarkAttempt(b *testing.B) {
	for _, batch := range []int{1, 64, 1000} {
		for _, timeout := range []time.Duration{0, time.Minute} {
			b.Run(fmt.Sprintf("batch=%d/timeout=%v", batch, timeout), func(b *testing.B) {
				benchmarkAttempt(b, &instant{}, batch, timeout)
			})
		}
	}
	b.Run("batch=1000/wait=1ms", func(b *testing.B) { benchmarkAttempt(b, &instant{time.Millisecond}, 1000, time.Minute) })
}

func benchmarkAttempt(b *testing.B, program *instant, batch int, timeout time.Duration) {
	var done sync.WaitGroup
	p := activity.New(activity.Config{
		Program: program, Logger: slog.Default(),
		Done:      func(msg.Partition, *msg.TaskOutcome) { done.Done() },
		Heartbeat: func(msg.Partition, *msg.TaskOutcome) {},
	})
	runs := make([]*msg.TaskRun, batch)
	for i := range runs {
		step := msg.StepNumber(i + 1)
		runs[i] = timed(step, "one", timeout)
	}
	b.ReportAllocs()
	for b.Loop() {
		done.Add(batch)
		p.Submit(runs)
		done.Wait()
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*batch), "ns/attempt")
	if err := p.Close(context.Background()); err != nil {
		b.Error(err)
	}
}

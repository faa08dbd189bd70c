package executor_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/executor"
	"github.com/holdfast-io/holdfast/internal/node/marks"
	"github.com/holdfast-io/holdfast/internal/program"
)

// instant is a program that does nothing.
type instant struct{ outcome msg.Outcome }

func (p *instant) Describe() program.Description                { return program.Description{} }
func (p *instant) Turn(context.Context, *msg.Turn) *msg.Outcome { return &p.outcome }

// BenchmarkTurn measures the cost of the pool per turn, with a handler that does
// nothing, and the gain of submitting turns in batches. One goroutine submits, as a
// loop does, and waits for each batch.
func BenchmarkTurn(b *testing.B) {
	for _, batch := range []int{1, 8, 64} {
		for _, together := range []bool{false, true} {
			b.Run(fmt.Sprintf("batch=%d/together=%v", batch, together), func(b *testing.B) {
				benchmarkTurn(b, batch, together)
			})
		}
	}
}

func benchmarkTurn(b *testing.B, batch int, together bool) {
	var done sync.WaitGroup
	p := executor.New(executor.Config{
		Program: &instant{}, Executors: 2, Logger: slog.Default(), Marks: marks.New(make([]byte, 4096)),
		Done:    func(*msg.Turn, *msg.Outcome, bool) { done.Done() },
		Abandon: func(*msg.Turn) {},
	})
	turns := make([]*msg.Turn, batch)
	for i := range turns {
		turns[i] = turn(uint64(i), "none")
	}
	b.ReportAllocs()
	for b.Loop() {
		done.Add(batch)
		if together {
			p.Submit(turns)
		} else {
			for i := range turns {
				p.Submit(turns[i : i+1])
			}
		}
		done.Wait()
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*batch), "ns/turn")
	if err := p.Close(context.Background()); err != nil {
		b.Error(err)
	}
}

func (*instant) Perform(_ context.Context, t *msg.TaskRun, _ func(msg.Payload)) *msg.TaskOutcome {
	return program.NotServed(t, "nothing here")
}

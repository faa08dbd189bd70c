package futures

import (
	"time"

	"github.com/holdfast-io/holdfast"
)

// waitsOnPurpose wants a second signal, and the value of neither.
func waitsOnPurpose(ctx *holdfast.WorkflowContext) error {
	if Add.Receive(ctx).Ready(ctx) {
		Add.Receive(ctx).Await(ctx)
	}
	if Add.Receive(ctx).Ready(ctx) {
		if _, err := Add.Receive(ctx).Await(ctx); err != nil {
			return err
		}
	}
	if Add.Receive(ctx).Ready(ctx) {
		holdfast.Select(ctx, Add.Receive(ctx), ctx.Timer(time.Second))
	}
	if Add.Receive(ctx).Ready(ctx) {
		_, err := awaitAdd(ctx)
		return err
	}
	if Add.Receive(ctx).Ready(ctx) { // want `Ready takes`
		n, err := awaitAdd(ctx)
		countDown(ctx, n)
		return err
	}
	return nil
}

func awaitAdd(ctx *holdfast.WorkflowContext) (int, error) { return Add.Receive(ctx).Await(ctx) }

func awaitsAnother(ctx *holdfast.WorkflowContext, stages []holdfast.Signal[int], first *stage) (sum int) {
	signal := Add
	if signal.Receive(ctx).Ready(ctx) {
		signal = Remove
		sum, _ = signal.Receive(ctx).Await(ctx)
	}

	i := 0
	if stages[i].Receive(ctx).Ready(ctx) {
		i++
		sum, _ = stages[i].Receive(ctx).Await(ctx)
	}

	j := 0
	step := func() { j++ }
	if stages[j].Receive(ctx).Ready(ctx) {
		step()
		sum, _ = stages[j].Receive(ctx).Await(ctx)
	}

	if first.signal.Receive(ctx).Ready(ctx) {
		first.advance()
		sum, _ = first.signal.Receive(ctx).Await(ctx)
	}

	if Add.Receive(ctx).Ready(ctx) {
		future := Add.Receive(ctx)
		future = Remove.Receive(ctx)
		sum, _ = future.Await(ctx)
	}

	// The index changes only after the signal is lost.
	for stages[i].Receive(ctx).Ready(ctx) { // want `Ready takes`
		sum, _ = stages[i].Receive(ctx).Await(ctx)
		i++
	}
	return sum
}

type stage struct {
	signal holdfast.Signal[int]
	next   *stage
}

func (s *stage) advance() { s.signal = s.next.signal }

func (s *stage) run(ctx *holdfast.WorkflowContext) (int, error) {
	if s.signal.Receive(ctx).Ready(ctx) {
		return s.next.run(ctx)
	}
	return s.signal.Receive(ctx).Await(ctx)
}

func walk(ctx *holdfast.WorkflowContext, signal holdfast.Signal[int]) (int, error) {
	if signal.Receive(ctx).Ready(ctx) {
		return walk(ctx, Remove)
	}
	return signal.Receive(ctx).Await(ctx)
}

//go:build integration

package baddays_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast"
)

// The load of the drill of power cuts. Meters form a ring: a tick counts at its meter, and sends a message to the
// next one. Each meter has one client, which therefore knows each reply in advance.

const (
	meterCount   = 384
	meterClients = 12
	paddingBytes = 4 << 10 // all meters together exceed the room for rows of three nodes with the least memory
)

type meter struct {
	Ticks, Messages int
	Padding         []byte
}

var (
	meters    = holdfast.NewEntity[meter]("meter")
	tick      = holdfast.NewUpdate[int, int](meters, "tick") // gets the number of its meter, and returns Ticks
	notify    = holdfast.NewUpdate[holdfast.Void, holdfast.Void](meters, "notify")
	readMeter = holdfast.NewRead[holdfast.Void, meter](meters, "read")
	tickInRun = holdfast.NewWorkflow[int, int]("tick")
)

// padding returns bytes that differ for each meter and tick, and do not compress.
func padding(number, ticks int) []byte {
	var seed [32]byte
	copy(seed[:], fmt.Sprint(number, ticks))
	text := make([]byte, min(ticks, 1)*paddingBytes)
	_, _ = rand.NewChaCha8(seed).Read(text) // it never fails
	return text
}

func powerApp() *holdfast.App {
	return holdfast.NewApp("power",
		tick.Handle(func(ctx *holdfast.UpdateContext[meter], number int) (int, error) {
			ctx.State.Ticks++
			ctx.State.Padding = padding(number, ctx.State.Ticks)
			notify.Send(ctx, strconv.Itoa((number+1)%meterCount), holdfast.None)
			return ctx.State.Ticks, nil
		}),
		notify.Handle(func(ctx *holdfast.UpdateContext[meter], none holdfast.Void) (holdfast.Void, error) {
			ctx.State.Messages++
			return none, nil
		}),
		readMeter.Handle(func(ctx *holdfast.ReadContext[meter], _ holdfast.Void) (meter, error) { return ctx.State, nil }),
		tickInRun.Handle(func(ctx *holdfast.WorkflowContext, number int) (int, error) {
			return tick.Call(ctx, strconv.Itoa(number), number)
		}))
}

// errLost reports that a meter lacks a tick that was acknowledged.
var errLost = errors.New("acknowledged ticks are lost")

// ledger has the ticks of each meter. One more is sent than acknowledged if a cut has interrupted a request.
type ledger struct {
	sent, acknowledged [meterCount]int
	total              atomic.Int64 // acknowledged
}

// eachClient runs the clients to their end. A client has its own number and each meterClients-th meter after it.
func eachClient(client func(first int) error) error {
	var clients sync.WaitGroup
	errs := make([]error, meterClients)
	for first := range errs {
		clients.Go(func() { errs[first] = client(first) })
	}
	clients.Wait()
	return errors.Join(errs...)
}

// eachMeter lets the clients visit their meters, each until its first error.
func eachMeter(visit func(number int) error) error {
	return eachClient(func(first int) error {
		for number := first; number < meterCount; number += meterClients {
			if err := visit(number); err != nil {
				return fmt.Errorf("meter %d: %w", number, err)
			}
		}
		return nil
	})
}

// untilAvailable repeats a request until the cluster answers it, or the context ends.
func untilAvailable[Out any](c *holdfast.ClientContext, request func() (Out, error)) (Out, error) {
	for ; ; time.Sleep(50 * time.Millisecond) {
		if out, err := request(); !errors.Is(err, holdfast.ErrUnavailable) || c.Err() != nil {
			return out, err
		}
	}
}

// send makes or repeats the latest tick of a meter. A quarter of the ticks are runs.
func (l *ledger) send(c *holdfast.ClientContext, number int) error {
	want := l.sent[number]
	id := fmt.Sprint(number, "-", want)
	got, err := untilAvailable(c, func() (int, error) {
		if (number+want)%4 == 0 {
			return tickInRun.Call(c, id, number)
		}
		return tick.Call(c, strconv.Itoa(number), number, holdfast.IdempotencyKey(id))
	})
	if err != nil {
		return fmt.Errorf("tick %s: %w", id, err)
	}
	if got != want {
		return fmt.Errorf("tick %s: got %d, want %d", id, got, want)
	}
	l.total.Add(int64(want - l.acknowledged[number]))
	l.acknowledged[number] = want
	return nil
}

// load ticks random meters until the context ends.
func (l *ledger) load(c *holdfast.ClientContext) error {
	return eachClient(func(first int) error {
		for c.Err() == nil {
			number := first + meterClients*rand.IntN(meterCount/meterClients)
			l.sent[number]++
			if err := l.send(c, number); err != nil && c.Err() == nil {
				return err
			}
		}
		return nil // audit repeats an interrupted tick
	})
}

func read(c *holdfast.ClientContext, number int) (meter, error) {
	return untilAvailable(c, func() (meter, error) { return readMeter.Call(c, strconv.Itoa(number), holdfast.None) })
}

// audit checks all meters after a cut. It reads a meter before it repeats its latest tick, which would hide a loss.
func (l *ledger) audit(c *holdfast.ClientContext) error {
	err := eachMeter(func(number int) error {
		switch m, err := read(c, number); {
		case err != nil:
			return err
		case m.Ticks < l.acknowledged[number]:
			return fmt.Errorf("%w: got %d, want %d", errLost, m.Ticks, l.acknowledged[number])
		case m.Ticks == 0 && l.sent[number] == 0:
			return nil
		}
		return l.send(c, number)
	})
	if err != nil {
		return err
	}
	return eachMeter(func(number int) error { return l.settle(c, number) })
}

// settle waits until a meter has the messages of the one before it, and compares its whole state.
func (l *ledger) settle(c *holdfast.ClientContext, number int) error {
	ticks, messages := l.acknowledged[number], l.acknowledged[(number+meterCount-1)%meterCount]
	for ; ; time.Sleep(50 * time.Millisecond) {
		switch m, err := read(c, number); {
		case err != nil:
			return fmt.Errorf("wait for %d messages: %w", messages, err)
		case m.Ticks != ticks || m.Messages > messages:
			return fmt.Errorf("got %d ticks and %d messages, want %d and %d", m.Ticks, m.Messages, ticks, messages)
		case !bytes.Equal(m.Padding, padding(number, ticks)):
			return fmt.Errorf("its padding is not that of tick %d", ticks)
		case m.Messages == messages:
			return nil
		}
	}
}

//go:build integration

package endings

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast"
)

// This file has the program whose open runs release 0.9.0 has stored. Never change what it stores or asks for.

var (
	diaries   = holdfast.NewEntity[[]string]("diary")
	jot       = holdfast.NewUpdate[string, void](diaries, "jot")
	tills     = holdfast.NewEntity[int]("stored-till")
	takeMoney = holdfast.NewUpdate[int, void](tills, "take")

	stored      = holdfast.NewWorkflow[string, string]("stored")
	storedGoOn  = holdfast.NewSignal[void](stored, "go-on")
	tillKeeper  = holdfast.NewWorkflow[string, void]("till-keeper")
	keeperLeave = holdfast.NewSignal[void](tillKeeper, "leave")
	storedInbox = holdfast.NewWorkflow[void, void]("stored-inbox")
	inboxChange = holdfast.NewSignal[int](storedInbox, "change", holdfast.StartsRun())
	inboxFail   = holdfast.NewSignal[void](storedInbox, "fail")

	slowCharge = holdfast.NewActivity[string, void]("slow-charge")
	singleTry  = holdfast.NewActivity[string, void]("single-try")
	echo       = holdfast.NewActivity[int, int]("echo")
	decline    = holdfast.NewActivity[void, void]("decline")

	errDeclinedThen = holdfast.NewError("declined_then", holdfast.Denied)
)

// storedApp returns the program. While the data is written, slow activities never finish.
func storedApp(writes bool) *holdfast.App {
	slow := func(ctx context.Context, id string) (void, error) {
		if !writes {
			return void{}, nil
		}
		_, _ = jot.Call(holdfast.ClientFrom(ctx), id, "attempt")
		<-ctx.Done()
		return void{}, ctx.Err()
	}

	return holdfast.NewApp("stored",
		jot.Handle(func(ctx *holdfast.UpdateContext[[]string], text string) (void, error) {
			ctx.State = append(ctx.State, text)
			return void{}, nil
		}),
		takeMoney.Handle(func(ctx *holdfast.UpdateContext[int], cents int) (void, error) {
			ctx.State -= cents
			return void{}, nil
		}),
		stored.Handle(func(ctx flow, leg string) (string, error) { return storedLegs[leg](ctx) }).Retain(100*365*24*time.Hour),
		tillKeeper.Handle(func(ctx flow, _ string) (void, error) {
			jot.Send(ctx, ctx.ID(), "locked")
			return keeperLeave.Receive(ctx).Await(ctx)
		}).Locks(func(key string) []holdfast.Ref { return []holdfast.Ref{tills.Ref(key)} }),
		storedInbox.Handle(readTwoChanges),
		slowCharge.Handle(slow),
		singleTry.Handle(slow, holdfast.Retry{Attempts: 1}),
		echo.Handle(func(_ context.Context, n int) (int, error) { return n, nil }),
		decline.Handle(func(context.Context, void) (void, error) { return void{}, errDeclinedThen }))
}

// storedLegs has the code of each run of stored. A run writes into the diary with its own ID.
var storedLegs = map[string]func(flow) (string, error){
	"charging": func(ctx flow) (string, error) {
		return payAndWait(ctx, func() error { return errorOf(slowCharge.Call(ctx, ctx.ID())) })
	},
	"withdrawing": func(ctx flow) (string, error) {
		return payAndWait(ctx, func() error { return errorOf(takeMoney.Call(ctx, ctx.ID(), 5)) })
	},
	"delegating": func(ctx flow) (string, error) {
		return payAndWait(ctx, func() error { return errorOf(stored.Call(ctx, ctx.ID()+"-child", "stubborn")) })
	},
	"stubborn": func(ctx flow) (string, error) { return "shipped", pause(ctx.WithoutCancel()) },
	"shielded": func(ctx flow) (string, error) {
		if err := pause(ctx.WithoutCancel()); err != nil {
			return "", err
		}
		return "slept", ctx.Sleep(time.Hour)
	},
	"peeking":   peekAtContext,
	"selecting": selectThrice,
	"renewing":  callFixedChild,
	"quick":     func(ctx flow) (string, error) { return ctx.ID(), nil },
	"cleaning": func(ctx flow) (string, error) {
		ctx.Cleanup(func(ctx flow) error { return errors.Join(pause(ctx), errorOf(decline.Call(ctx, void{}))) })
		return "shipped", nil
	},
	"forgetting": func(ctx flow) (string, error) {
		ctx.Cleanup(pause)
		echo.Start(ctx, 1)
		return "shipped", nil
	},
	"keyed": func(ctx flow) (string, error) {
		echo.Send(ctx, 1, holdfast.IdempotencyKey("receipt"))
		return "sent", pause(ctx)
	},
	"trying":    func(ctx flow) (string, error) { return "tried", errorOf(singleTry.Call(ctx, ctx.ID())) },
	"promising": awaitTwoPromises,
}

// pause notes that the run has got here, and waits for a signal.
func pause(ctx flow) error {
	jot.Send(ctx, ctx.ID(), "pause")
	return errorOf(storedGoOn.Receive(ctx).Await(ctx))
}

// payAndWait registers a refund after a payment, as the obvious saga does. Its cleanup keeps the run open.
func payAndWait(ctx flow, pay func() error) (string, error) {
	ctx.Cleanup(pause)
	jot.Send(ctx, ctx.ID(), "pays")
	if err := pay(); err != nil {
		return "", err
	}
	ctx.OnFailure(func(ctx flow) error { return errorOf(jot.Call(ctx, ctx.ID(), "refund")) })
	return "", ctx.Sleep(100 * 365 * 24 * time.Hour)
}

// peekAtContext takes a step that depends on what the context for libraries says after a cancellation.
func peekAtContext(ctx flow) (string, error) {
	ctx.Cleanup(pause)
	err := pause(ctx)
	if ctx.Context().Err() == nil {
		_, _ = jot.Call(ctx.WithoutCancel(), ctx.ID(), "context lives")
	}
	return "", err
}

// selectThrice gives Select the same futures again, so it reads the first one three times.
func selectThrice(ctx flow) (string, error) {
	futures := []holdfast.Awaitable{echo.Start(ctx, 1), echo.Start(ctx, 20), echo.Start(ctx, 300)}
	for _, f := range futures {
		_, _ = f.(*holdfast.Future[int]).Await(ctx)
	}

	seen := map[holdfast.Awaitable]bool{}
	for range futures {
		first, err := holdfast.Select(ctx, futures...)
		if err != nil {
			return "", err
		}
		seen[first] = true
	}
	return fmt.Sprint(len(seen), " seen"), pause(ctx)
}

// callFixedChild calls a child, and then does so again in a second run, which gets the first child's result.
func callFixedChild(ctx flow) (string, error) {
	result, err := stored.Call(ctx, "fixed", "quick")
	if err != nil {
		return "", err
	}
	return result, pause(ctx)
}

func awaitTwoPromises(ctx flow) (string, error) {
	first, second := holdfast.NewPromise[string](ctx), holdfast.NewPromise[string](ctx)
	jot.Send(ctx, ctx.ID(), first.Ref().ID)
	jot.Send(ctx, ctx.ID(), second.Ref().ID)
	jot.Send(ctx, ctx.ID(), "pause")

	answers, err := holdfast.All(ctx, &first.Future, &second.Future)
	return strings.Join(answers, " "), err
}

// readTwoChanges receives two starting signals, and fails at a plain one.
func readTwoChanges(ctx flow, _ void) (void, error) {
	for range 2 {
		if _, err := inboxChange.Receive(ctx).Await(ctx); err != nil {
			return void{}, err
		}
	}
	jot.Send(ctx, ctx.ID(), "pause")
	_, _ = inboxFail.Receive(ctx).Await(ctx)
	return void{}, errDeclinedThen
}

package holdfast_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/server"
)

// serve runs an app in memory while use runs. A program calls server.Main instead.
func serve(app *holdfast.App, use func(c *holdfast.ClientContext)) {
	serveClient(app, func(ctx context.Context, c *holdfast.Client) { use(c.With(ctx)) })
}

// serveClient is serve for an example that needs the client itself.
func serveClient(app *holdfast.App, use func(context.Context, *holdfast.Client)) {
	store, err := memory.New(memory.Config{Identity: host.Identity{Partitions: 1}}).Open()
	if err != nil {
		fmt.Println(err)
		return
	}
	s, err := server.New(server.Config{App: app, Host: store, Listen: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		fmt.Println(err)
		return
	}
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	ended := make(chan error)
	go func() { ended <- s.Run(ctx) }()
	<-s.Ready()
	use(ctx, s.Client())
	stop()
	if err := <-ended; err != nil {
		fmt.Println(err)
	}
}

func ExampleEntity() {
	// Declare a kind of entity with its state, and the handlers that callers use.
	type Counter struct{ N int }
	counters := holdfast.NewEntity[Counter]("counter")
	add := holdfast.NewUpdate[int, int](counters, "add")
	get := holdfast.NewRead[holdfast.Void, int](counters, "get")

	// Bind the handlers to functions.
	app := holdfast.NewApp("example",
		add.Handle(func(ctx *holdfast.UpdateContext[Counter], n int) (int, error) {
			ctx.State.N += n
			return ctx.State.N, nil
		}),
		get.Handle(func(ctx *holdfast.ReadContext[Counter], _ holdfast.Void) (int, error) {
			return ctx.State.N, nil
		}))

	serve(app, func(c *holdfast.ClientContext) {
		add.Call(c, "visits", 40)
		add.Call(c, "visits", 2)
		fmt.Println(get.Call(c, "visits", holdfast.None))
		fmt.Println(get.Call(c, "clicks", holdfast.None))
	})
	// Output:
	// 42 <nil>
	// 0 <nil>
}

func ExampleUpdate() {
	type Account struct{ Balance int }
	errInsufficient := holdfast.NewError("insufficient_funds", holdfast.Conflict)
	accounts := holdfast.NewEntity[Account]("account")
	change := holdfast.NewUpdate[int, int](accounts, "change")

	app := holdfast.NewApp("example",
		change.Handle(func(ctx *holdfast.UpdateContext[Account], amount int) (int, error) {
			ctx.State.Balance += amount
			if ctx.State.Balance < 0 {
				return 0, errInsufficient.Withf("%d is missing", -ctx.State.Balance) // undoes the change
			}
			return ctx.State.Balance, nil
		}))

	serve(app, func(c *holdfast.ClientContext) {
		fmt.Println(change.Call(c, "ann", 50))
		_, err := change.Call(c, "ann", -70)
		fmt.Println(err, errors.Is(err, errInsufficient))
		fmt.Println(change.Call(c, "ann", -20, holdfast.IdempotencyKey("order-1")))
		fmt.Println(change.Call(c, "ann", -20, holdfast.IdempotencyKey("order-1"))) // done once
	})
	// Output:
	// 50 <nil>
	// insufficient_funds: 20 is missing true
	// 30 <nil>
	// 30 <nil>
}

func ExampleUpdate_Send() {
	type Account struct{ Balance int }
	accounts := holdfast.NewEntity[Account]("account")
	deposit := holdfast.NewUpdate[int, holdfast.Void](accounts, "deposit")

	// The withdrawal and the message commit together, or not at all.
	giveToBob := func(ctx *holdfast.UpdateContext[Account], amount int) (int, error) {
		if amount <= 0 || amount > ctx.State.Balance {
			return 0, holdfast.ErrInvalidArgument
		}
		tax := amount / 10
		ctx.State.Balance -= amount
		deposit.Send(ctx, "bob", amount-tax)
		deposit.Send(ctx, "tax-office", tax, holdfast.After(24*time.Hour))
		return ctx.State.Balance, nil
	}

	r := holdfasttest.Turn(giveToBob, Account{Balance: 100}, 30)
	fmt.Println(r.State.Balance, r.Err)
	for _, message := range r.Sent {
		fmt.Println(message.Kind, message.Key, message.Handler, string(message.Body))
	}
	// Output:
	// 70 <nil>
	// account bob deposit 27
	// account tax-office deposit 3
}

func ExampleEvent() {
	type Account struct{ Balance int }
	type Move struct {
		From, To string
		Amount   int
	}
	accounts := holdfast.NewEntity[Account]("account")
	moved := holdfast.NewEvent("moved", func(m Move) []holdfast.Ref {
		return []holdfast.Ref{accounts.Ref(m.From), accounts.Ref(m.To)}
	})

	app := holdfast.NewApp("example",
		holdfast.On(accounts, moved, func(ctx *holdfast.EventContext[Account], m Move) error {
			if ctx.Key() == m.To {
				ctx.State.Balance += m.Amount
			}
			if ctx.Key() == m.From {
				if m.Amount < 1 || m.Amount > 100 {
					return errors.New("move 1 to 100") // refuses the event for both accounts
				}
				ctx.State.Balance -= m.Amount
			}
			return nil
		}))

	serve(app, func(c *holdfast.ClientContext) {
		fmt.Println(moved.Raise(c, Move{"ann", "bob", 30}))
		fmt.Println(moved.Raise(c, Move{"ann", "bob", 300}))
		fmt.Println(moved.Raise(c, Move{"ann", "ann", 30})) // the handler runs once for each account
		ann, _, _ := accounts.Inspect(c, "ann")
		bob, _, _ := accounts.Inspect(c, "bob")
		fmt.Println(ann.Balance, bob.Balance)
	})
	// Output:
	// <nil>
	// failed: move 1 to 100
	// <nil>
	// -30 30
}

func ExampleMachine() {
	type Lamp struct{ Uses int }
	lamps := holdfast.NewMachine[Lamp]("lamp")
	off, on := lamps.State("off"), lamps.State("on")
	press := holdfast.NewMessage[holdfast.Void](lamps, "press")

	app := holdfast.NewApp("example", lamps.Handle(
		off.When(press.Do(func(m *holdfast.MachineContext[Lamp], _ holdfast.Void) error {
			m.Data.Uses++
			m.Goto(on)
			return nil
		})),
		on.When(press.Do(func(m *holdfast.MachineContext[Lamp], _ holdfast.Void) error {
			m.Goto(off)
			return nil
		}))))

	serve(app, func(c *holdfast.ClientContext) {
		for range 3 {
			press.Submit(c, "desk", holdfast.None)
		}
		var lamp holdfast.MachineState[Lamp]
		for lamp.Data.Uses < 2 { // Submit does not wait until the machine has handled a message
			lamp, _, _ = lamps.Inspect(c, "desk")
		}
		fmt.Println(lamp.Stack, lamp.Data.Uses)
	})
	// Output: [on] 2
}

func ExampleWorkflow() {
	type Stock struct{ Reserved int }
	stocks := holdfast.NewEntity[Stock]("stock")
	reserve := holdfast.NewUpdate[int, int](stocks, "reserve")
	order := holdfast.NewWorkflow[int, string]("order")
	paid := holdfast.NewSignal[holdfast.Void](order, "paid")

	app := holdfast.NewApp("example",
		reserve.Handle(func(ctx *holdfast.UpdateContext[Stock], n int) (int, error) {
			if n > 10-ctx.State.Reserved {
				return 0, errors.New("sold out")
			}
			ctx.State.Reserved += n
			return ctx.State.Reserved, nil
		}),
		order.Handle(func(ctx *holdfast.WorkflowContext, count int) (string, error) {
			if count < 1 {
				return "", holdfast.ErrInvalidArgument
			}
			if _, err := reserve.Call(ctx, "anvils", count); err != nil {
				return "", err
			}
			ctx.OnFailure(func(ctx *holdfast.WorkflowContext) error { // a compensation
				_, err := reserve.Call(ctx, "anvils", -count)
				return err
			})
			// The workflow may wait for days, and survives restarts meanwhile.
			payment, late := paid.Receive(ctx), ctx.Timer(7*24*time.Hour)
			if first, err := holdfast.Select(ctx, payment, late); err != nil || first == late {
				return "", errors.Join(err, errors.New("no payment"))
			}
			return fmt.Sprintf("%d anvils are on their way", count), nil
		}))

	serve(app, func(c *holdfast.ClientContext) {
		run, err := order.Submit(c, "order-1", 3)
		fmt.Println(run.ID, err)
		paid.Submit(c, "order-1", holdfast.None)
		fmt.Println(run.Await(c))

		_, err = order.Call(c, "order-2", 8)
		stock, _, _ := stocks.Inspect(c, "anvils")
		fmt.Println(err, stock.Reserved)
	})
	// Output:
	// order-1 <nil>
	// 3 anvils are on their way <nil>
	// failed: sold out 3
}

func ExampleActivity() {
	charge := holdfast.NewActivity[int, string]("charge")
	buy := holdfast.NewWorkflow[int, string]("buy")

	app := holdfast.NewApp("example",
		buy.Handle(func(ctx *holdfast.WorkflowContext, cents int) (string, error) {
			// A cancellation, or a limit on the retries, could end the run although it has charged.
			return charge.Call(ctx.WithoutCancel(), cents, holdfast.Timeout(time.Minute))
		}),
		// An activity is ordinary code. It is retried until it succeeds, and its result
		// is recorded once.
		charge.Handle(func(ctx context.Context, cents int) (string, error) {
			attempt := holdfast.AttemptFrom(ctx) // its ID is an idempotency key for other services
			if attempt.Number == 1 {
				return "", errors.New("the network is down")
			}
			return fmt.Sprintf("charged %d cents in attempt %d", cents, attempt.Number), nil
		}, holdfast.Retry{First: time.Millisecond}))

	serve(app, func(c *holdfast.ClientContext) {
		fmt.Println(buy.Call(c, "order-1", 499))
	})
	// Output: charged 499 cents in attempt 2 <nil>
}

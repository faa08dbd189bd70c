//go:build integration

package runs

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file has the entities and activities that the legs of an order use.

// posting changes the number of times that an item is paid.
type posting struct {
	Account  string // of an event
	Item     string
	Amount   int
	Declined bool // until the partner is mended
}

// accountLock is the input of a run that keeps an account locked.
type accountLock struct {
	Account string
	For     time.Duration
}

// inquiry asks a person for the approval of an order.
type inquiry struct {
	Order string
	Yes   holdfast.PromiseRef[task]
}

type balances = map[string]int // by item

var (
	accounts      = holdfast.NewEntity[balances]("account")
	postTo        = holdfast.NewUpdate[posting, task](accounts, "post")
	passOn        = holdfast.NewUpdate[task, task](accounts, "pass-on")
	readBalances  = holdfast.NewRead[holdfast.Void, balances](accounts, "balances")
	levyEvent     = holdfast.NewEvent("levy", func(p posting) []holdfast.Ref { return []holdfast.Ref{accounts.Ref(p.Account)} })
	accountHolder = holdfast.NewWorkflow[accountLock, holdfast.Void]("account-holder")
	contractor    = holdfast.NewWorkflow[task, task]("contractor")

	limiters   = holdfast.NewEntity[time.Time]("limiter")
	takeTurn   = holdfast.NewUpdate[holdfast.Void, holdfast.Void](limiters, "take")
	errTooFast = holdfast.NewError("too_fast", holdfast.Exhausted)

	wireOnce       = holdfast.NewActivity[request, task]("wire")
	sendMails      = holdfast.NewActivity[task, task]("mails")
	debitAndCredit = holdfast.NewActivity[task, task]("debit-and-credit")
	askPerson      = holdfast.NewActivity[inquiry, holdfast.Void]("ask")
)

// frontDesk connects the programs of a saga with its customers. It is safe for concurrent use.
type frontDesk struct {
	bank livetest.Port // at which a far order reaches the second application

	mu        sync.Mutex
	latest    string // the order whose run has begun last
	inquiries []inquiry
}

func (d *frontDesk) noteOrder(order string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.latest = order
}

func (d *frontDesk) latestOrder() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.latest
}

func (d *frontDesk) ask(_ context.Context, q inquiry) (holdfast.Void, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.inquiries = append(d.inquiries, q)
	return holdfast.None, nil
}

func (d *frontDesk) takeInquiries() []inquiry {
	d.mu.Lock()
	defer d.mu.Unlock()
	taken := d.inquiries
	d.inquiries = nil
	return taken
}

func (p *program) sagaParts() holdfast.Parts {
	if p.root.Op != script.Sagas {
		return nil
	}

	var bank holdfast.Part = p.bankParts()
	if p.root.Has(script.Far) {
		bank = holdfast.Remote("bank", holdfast.Dial("localhost", client.WithHTTPClient(p.desk.bank.Client())), accounts, contractor)
	}
	return holdfast.Parts{bank, takeTurn.Handle(limit), wireOnce.Handle(p.attempt, holdfast.AtMostOnce()),
		sendMails.Handle(p.mailAll), debitAndCredit.Handle(p.debit), askPerson.Handle(p.desk.ask)}
}

// bankApp is the second application of a far order.
func (p *program) bankApp() *holdfast.App {
	return holdfast.NewApp("bank", p.bankParts(), work.Handle(p.attempt), wireOnce.Handle(p.attempt, holdfast.AtMostOnce()))
}

func (p *program) bankParts() holdfast.Parts {
	hold := func(ctx flow, in accountLock) (holdfast.Void, error) { return holdfast.None, ctx.Sleep(in.For) }
	return holdfast.Parts{
		postTo.Handle(func(ctx *holdfast.UpdateContext[balances], in posting) (task, error) {
			return task{}, p.post(&ctx.State, in)
		}),
		holdfast.On(accounts, levyEvent, func(ctx *holdfast.EventContext[balances], in posting) error { return p.post(&ctx.State, in) }),
		passOn.Handle(func(ctx *holdfast.UpdateContext[balances], in task) (task, error) {
			return contractor.Tail(ctx, "", in)
		}),
		readBalances.Handle(holdfast.NoInput(func(ctx *holdfast.ReadContext[balances]) (balances, error) { return ctx.State, nil })),
		accountHolder.Handle(hold).Locks(func(in accountLock) []holdfast.Ref { return []holdfast.Ref{accounts.Ref(in.Account)} }),
		contractor.Handle(p.contract).Retain(p.root.Time("brief")),
	}
}

func (p *program) post(account *balances, in posting) error {
	if in.Declined && !p.partner.mended.Load() {
		return errRefused
	}
	if *account == nil {
		*account = balances{}
	}
	(*account)[in.Item] += in.Amount
	return nil
}

// debit makes two requests under automatic keys. Nothing undoes the first if the second is declined.
func (p *program) debit(ctx context.Context, in task) (task, error) {
	n := p.lines[in.Line]
	c := holdfast.ClientFrom(ctx)
	if _, err := postTo.Call(c, itemOf(n), posting{Item: itemIn(orderOf(in.Path), n), Amount: 1}); err != nil {
		return in, err
	}
	return postTo.Call(c, "creditor", posting{Declined: n.Has("declined")})
}

// limit lets one caller through in each second.
func limit(ctx *holdfast.UpdateContext[time.Time], _ holdfast.Void) (holdfast.Void, error) {
	if wait := ctx.State.Sub(ctx.Now()); wait > 0 {
		return holdfast.None, holdfast.RetryAfter(errTooFast, wait)
	}
	ctx.State = ctx.Now().Add(time.Second)
	return holdfast.None, nil
}

// mailAll asks the limiter before each mail, and waits while that says "later". A mail takes no idempotency key.
func (p *program) mailAll(ctx context.Context, in task) (task, error) {
	c := holdfast.ClientFrom(ctx)
	for _, name := range effectsIn(orderOf(in.Path), p.lines[in.Line]) {
		_, err := takeTurn.Call(c, in.Token, holdfast.None)
		for errors.Is(err, errTooFast) && ctx.Err() == nil {
			select {
			case <-time.After(time.Second):
			case <-ctx.Done():
			}
			_, err = takeTurn.Call(c, in.Token, holdfast.None)
		}
		if err != nil {
			return in, err
		}

		if _, err := p.attempt(ctx, request{Key: name, Effect: charged, Token: in.Token, Keyless: true}); err != nil {
			return in, err
		}
	}
	return in, nil
}

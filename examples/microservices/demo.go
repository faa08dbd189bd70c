package main

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/examples/microservices/orders"
	"github.com/holdfast-io/holdfast/examples/microservices/payments"
	"github.com/holdfast-io/holdfast/examples/microservices/shipping"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/demo"
)

const (
	customers    = 20
	openingCents = 10_000_000 // lasts for far more orders than the demonstration places
)

// purchase returns the input of an order, and the error with which it must end, or nil.
func purchase(n int) (orders.Purchase, error) {
	p := orders.Purchase{Customer: customer(n % customers), Cents: int64(100 + n%97), Address: "1 Harbour Road"}
	switch {
	case n%11 == 0:
		p.Cents = openingCents + 1
		return p, payments.ErrDeclined
	case n%7 == 0:
		p.Address = ""
		return p, shipping.ErrNoAddress
	}
	return p, nil
}

func customer(n int) string { return fmt.Sprint("customer-", n) }

// application is a server with its own data and tokens.
type application struct {
	name, address string
	dir           string
	process       *demo.Process
	operator      *holdfast.ClientContext
}

func newApplication(d *demo.Demo, name string) *application {
	return &application{name: name, address: "127.0.0.1:" + d.Port(), dir: filepath.Join(d.Dir(), name)}
}

// addToken does the work of "holdfast token add".
func (a *application) addToken(name string, grant access.Grant) (string, error) {
	return access.AddToken(a.dir+"-tokens", access.Entry{Name: name, Grant: grant})
}

func (a *application) dial(d *demo.Demo, token string) *holdfast.ClientContext {
	return holdfast.Dial("http://"+a.address, client.WithToken(token)).With(d.Context())
}

func (a *application) start(d *demo.Demo, environment ...string) error {
	token, err := a.addToken("operator", access.Grant{Role: access.Operate})
	if err != nil {
		return err
	}

	a.operator = a.dial(d, token)
	a.process = d.Start(a.name, launcher.Self(a.name, "--data", a.dir, "--listen", a.address, "--tokens", a.dir+"-tokens"), environment...)
	d.AwaitReady(a.address)
	return nil
}

func demonstrate(d *demo.Demo) error {
	d.Say("An order charges an account of payments, and awaits a workflow of shipping. Some charges are declined,")
	d.Say("and some parcels have no address, so that their orders are refunded. Each effect must happen once.\n")
	if err := demonstrateThree(d); err != nil {
		return err
	}

	d.Say("\nNow the same workflow runs in one program.\n")
	all := newApplication(d, "monolith")
	if err := all.start(d); err != nil {
		return err
	}
	return shop{all.operator, all.operator, all.operator}.trade(d, all.process)
}

// demonstrateThree runs each application in a process of its own, and kills each twice.
func demonstrateThree(d *demo.Demo) error {
	front, bank, warehouse := newApplication(d, "orders"), newApplication(d, "payments"), newApplication(d, "shipping")
	bankToken, err := bank.addToken("orders", access.Grant{Role: access.Call, Only: []string{"account/charge", "account/refund"}})
	if err != nil {
		return err
	}
	warehouseToken, err := warehouse.addToken("orders", access.Grant{Role: access.Call, Only: []string{"shipment", "shipment/cancel"}})
	if err != nil {
		return err
	}

	// The caller starts first, to show that it needs neither of the others for that.
	err = errors.Join(
		front.start(d, "PAYMENTS_URL=http://"+bank.address, "PAYMENTS_TOKEN="+bankToken, "SHIPPING_URL=http://"+warehouse.address, "SHIPPING_TOKEN="+warehouseToken),
		bank.start(d),
		warehouse.start(d))
	if err != nil {
		return err
	}

	s := shop{orders: front.operator, payments: bank.operator, shipping: warehouse.operator}
	if err := s.trade(d, front.process, bank.process, warehouse.process, front.process, bank.process, warehouse.process); err != nil {
		return err
	}

	_, err = payments.Deposit.Call(bank.dial(d, bankToken), customer(0), 1)
	demo.Check(d, "payments refuses a deposit with the token of orders", errors.Is(err, holdfast.ErrDenied), true)
	_, err = payments.Charge.Call(s.orders, customer(0), 1)
	demo.Check(d, "a client of orders cannot charge through it", errors.Is(err, holdfast.ErrNotFound), true)
	return nil
}

// shop has a client of each application.
type shop struct{ orders, payments, shipping *holdfast.ClientContext }

// trade places orders while it kills one victim after another, and then checks the books.
func (s shop) trade(d *demo.Demo, victims ...*demo.Process) error {
	for n := range customers {
		if _, err := payments.Deposit.Call(s.payments, customer(n), openingCents); err != nil {
			return err
		}
	}

	placed := d.KillDuring(demo.Work{Unit: "orders", Clients: 32, Each: 100, Do: s.place}, victims...)
	return s.check(d, placed)
}

// place runs an order, and returns an error unless it ends as it must.
func (s shop) place(n int) error {
	p, want := purchase(n)
	_, err := orders.Order.Call(s.orders, fmt.Sprint(n), p)
	switch {
	case errors.Is(err, want):
		return nil
	case err == nil:
		return fmt.Errorf("order %d has completed instead of failing with %w", n, want)
	}
	return fmt.Errorf("order %d: %w", n, err)
}

// books has the money that a customer has paid, and the parcels that were sent.
type books struct {
	cents   int64
	parcels int
}

func (b books) add(other books) books { return books{b.cents + other.cents, b.parcels + other.parcels} }

// check compares the data of payments and shipping with the orders that were placed.
func (s shop) check(d *demo.Demo, placed int) error {
	want := map[string]books{}
	failed := map[error]int{}
	for n := range placed {
		if p, err := purchase(n); err != nil {
			failed[err]++
		} else {
			want[p.Customer] = want[p.Customer].add(books{p.Cents, 1})
		}
	}

	var gotSum, wantSum books
	var exact int
	for n := range customers {
		got, err := s.booksOf(customer(n))
		if err != nil {
			return err
		}
		gotSum = gotSum.add(got)
		wantSum = wantSum.add(want[customer(n)])
		if got == want[customer(n)] {
			exact++
		}
	}

	d.Say("\nOf %d orders, %d were declined and %d refunded:", placed, failed[payments.ErrDeclined], failed[shipping.ErrNoAddress])
	demo.Check(d, "cents paid", gotSum.cents, wantSum.cents)
	demo.Check(d, "parcels sent", gotSum.parcels, wantSum.parcels)
	demo.Check(d, "customers with the right balance and parcels", exact, customers)
	return nil
}

func (s shop) booksOf(customer string) (books, error) {
	balance, err := payments.Balance.Call(s.payments, customer, holdfast.None)
	if err != nil {
		return books{}, err
	}
	parcels, err := shipping.Sent.Call(s.shipping, customer, holdfast.None)
	return books{openingCents - balance, parcels}, err
}

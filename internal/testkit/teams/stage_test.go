//go:build integration && unix

package teams

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast"
)

// scenario is a row of the table: code of orders, and a play of clients and operators with the right values.
type scenario struct {
	name  string
	needs need

	order    func(ctx flow, t ticket) (string, error)
	checkout func(ctx bookContext, t ticket) error
	locks    func(id string) holdfast.Ref // of lockedOrder

	play func(s *stage)
}

// need is a set of things that a scenario needs, and that only some tests offer.
type need uint

const (
	realServers need = 1 << iota // it uses the HTTP interface or the log, or is too large for many worlds
	outages                      // it stops servers or blocks gateways, and so runs alone
	exactTime                    // virtual time without faults
	directories                  // it copies the data of a server
	severalApps                  // a monolith has nothing like it
	lastRelease                  // its callee begins with the last release
	oneProcess                   // its play changes the code of an order through a variable
)

// groups is the table of scenarios.
func groups() map[string][]scenario {
	return map[string][]scenario{
		"calls":        callScenarios,
		"values":       valueScenarios,
		"messages":     messageScenarios,
		"policies":     policyScenarios(),
		"queues":       queueScenarios,
		"endings":      endingScenarios,
		"parents":      parentScenarios,
		"restarts":     restartScenarios,
		"repairs":      repairScenarios,
		"outages":      outageScenarios,
		"disturbances": disturbanceScenarios(),
		"refusals":     refusalScenarios(),
		"deployments":  deploymentScenarios,
		"upgrades":     {upgradeScenario},
	}
}

func allScenarios() (all []scenario) {
	for _, group := range groups() {
		all = append(all, group...)
	}
	slices.SortFunc(all, func(a, b scenario) int { return strings.Compare(a.name, b.name) })
	return all
}

// fitting returns the scenarios that need no more than a test offers.
func fitting(scenarios []scenario, offered need) []scenario {
	return slices.DeleteFunc(slices.Clone(scenarios), func(s scenario) bool { return s.needs&^offered != 0 })
}

// venue is the place where scenarios are played: a fleet of servers, or a simulated world.
type venue struct {
	client func(of team) *holdfast.ClientContext
	sleep  func(time.Duration)

	pauseMax time.Duration // between two looks at a value
	patience time.Duration // for a value that must come

	isSplit bool
	fleet   *fleet // nil in a simulated world
}

// stage is one performance of a scenario.
type stage struct {
	venue
	fatalf   func(format string, args ...any)
	scenario string
	id       string

	// These are checked again at the end, so that a late repeat shows.
	pages   []page
	letters int
}

// page is the wanted text of one book.
type page struct {
	team      team
	books     books
	key, want string
}

func newStage(v venue, fatalf func(string, ...any), of scenario, number int) *stage {
	s := &stage{venue: v, fatalf: fatalf, scenario: of.name, id: fmt.Sprintf("id%05d", number)}
	s.pages = []page{{orders, diaries, s.id, ""}, {payments, accounts, s.id, ""}, {shipping, depots, s.id, ""}}
	return s
}

func (s *stage) orders() *holdfast.ClientContext   { return s.client(orders) }
func (s *stage) payments() *holdfast.ClientContext { return s.client(payments) }
func (s *stage) shipping() *holdfast.ClientContext { return s.client(shipping) }

func (s *stage) must(err error) {
	if err != nil {
		s.fatalf("%s: %v", s.scenario, err)
	}
}

// until waits for a value that satisfies a condition.
func (s *stage) until(what, want string, get func() string, holds func(got string) bool) {
	var waited time.Duration
	for pause := 2 * time.Millisecond; ; pause = min(2*pause, s.pauseMax) {
		got := get()
		if holds(got) {
			return
		}
		if waited > s.patience {
			s.fatalf("%s: %s:\n got %.2000s\nwant %.2000s", s.scenario, what, got, want)
		}
		s.sleep(pause)
		waited += pause
	}
}

func (s *stage) await(what, want string, get func() string) {
	s.until(what, want, get, func(got string) bool { return got == want })
}

func (s *stage) awaitText(what, part string, get func() string) {
	s.until(what, "a text with "+part, get, func(got string) bool { return strings.Contains(got, part) })
}

func (s *stage) ticket(number int) ticket { return ticket{s.scenario, s.id, number} }

// orderID returns the ID of one of the scenario's orders. The first has the number 0.
func (s *stage) orderID(number int) string { return s.id + strings.Repeat("+", number) }

func (s *stage) place(options ...holdfast.SendOption) { s.placeNumber(0, options...) }

func (s *stage) placeNumber(number int, options ...holdfast.SendOption) {
	s.must(errorOf(order.Submit(s.orders(), s.orderID(number), s.ticket(number), options...)))
}

func (s *stage) checkOut(number int) {
	s.must(errorOf(checkout.Call(s.orders(), s.id, s.ticket(number))))
}

func (s *stage) proceed() { s.must(proceed.Submit(s.orders(), s.id, holdfast.None)) }

func (s *stage) scan(text string) { s.must(shipment.scan.Submit(s.shipping(), s.id, text)) }

// outcomeOf returns the status of a run, and its result or the code of its failure.
func outcomeOf[In any](c *holdfast.ClientContext, w holdfast.Workflow[In, string], id string) string {
	status, err := w.Status(c, id)
	switch {
	case err != nil:
		return codeOf(err)
	case status.Parked != "":
		return "parked: " + status.Parked
	case status.Status == "failed":
		return "failed: " + codeOf(status.Error)
	case status.Status != "completed":
		return status.Status
	}

	result, err := w.Result(c, id)
	if err != nil {
		return codeOf(err)
	}
	return strings.TrimSuffix("completed: "+result, ": ")
}

func codeOf(err error) string {
	if declared, ok := errors.AsType[*holdfast.Error](err); ok {
		return declared.Code
	}
	if err != nil {
		return err.Error()
	}
	return "ok"
}

func (s *stage) wantOrder(want string) { s.wantOrderNumber(0, want) }

func (s *stage) wantOrderNumber(number int, want string) {
	id := s.orderID(number)
	s.await("order "+id, want, func() string { return outcomeOf(s.orders(), order, id) })
}

func (s *stage) wantShipment(want string) { s.wantRun(shipment, want) }

func (s *stage) wantRun(of carrier, want string) {
	s.await("shipment "+s.id, want, func() string { return outcomeOf(s.shipping(), of.Workflow, s.id) })
}

func (s *stage) wantDiary(want string)   { s.wantPage(page{orders, diaries, s.id, want}) }
func (s *stage) wantAccount(want string) { s.wantPage(page{payments, accounts, s.id, want}) }
func (s *stage) wantDepot(want string)   { s.wantPage(page{shipping, depots, s.id, want}) }

// wantPage waits for the text of a book, which must then stay until the next call for that book.
func (s *stage) wantPage(p page) {
	s.pages = slices.DeleteFunc(s.pages, func(old page) bool { return old.team == p.team && old.key == p.key })
	s.pages = append(s.pages, p)
	s.await(p.String(), p.want, func() string { return p.read(s.client(p.team)) })
}

func (p page) String() string { return fmt.Sprintf("the book %.40q of %s", p.key, p.team) }

func (p page) read(c *holdfast.ClientContext) string {
	b, _, err := p.books.Inspect(c, p.key)
	if err != nil && !errors.Is(err, holdfast.ErrNotFound) {
		return err.Error()
	}
	return b.String()
}

// wantLetters waits for a number of dead letters in all applications. A simulated world counts them only at its end.
func (s *stage) wantLetters(count int) {
	s.letters = count
	if s.fleet != nil {
		s.await("dead letters", fmt.Sprint(count), func() string { return fmt.Sprint(len(s.fleet.letters(s.id))) })
	}
}

// either returns the value of a monolith, or that of a split. The guide names each such difference.
func (s *stage) either(inMonolith, inSplit string) string {
	if s.isSplit {
		return inSplit
	}
	return inMonolith
}

// ends is the play of an order that needs no help.
func ends(outcome, account, depot string) func(*stage) {
	return func(s *stage) {
		s.place()
		s.wantOrder(outcome)
		s.wantAccount(account)
		s.wantDepot(depot)
	}
}

// numbers returns the numbers from the first to the last, with a separator between them.
func numbers(first, last int, separator string) string {
	var texts []string
	for n := first; n <= last; n++ {
		texts = append(texts, fmt.Sprint(n))
	}
	return strings.Join(texts, separator)
}

// hold waits in an order until the play lets it proceed.
func hold(ctx flow) error { return errorOf(proceed.Receive(ctx).Await(ctx)) }

// pay registers the refund before the charge, as the guide advises.
func pay(ctx flow, t ticket) error {
	ctx.OnFailure(func(ctx flow) error { return errorOf(accounts.enter.Call(ctx, t.ID, "refund")) })
	return errorOf(accounts.enter.Call(ctx, t.ID, "charge"))
}

// payAndShip is the usual order. Its shipment awaits one scan.
func payAndShip(ctx flow, t ticket) (string, error) {
	if err := pay(ctx, t); err != nil {
		return "", err
	}
	return ship(ctx, t)
}

var oneScan = parcel{Item: "book", Scans: 1}

func ship(ctx flow, t ticket) (string, error) { return shipment.Call(ctx, t.ID, oneScan) }

//go:build integration

package runs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
	"github.com/holdfast-io/holdfast/server"
)

// This file has the family whose order calls a second application. Each line has a strand, and the number of its node as its key.
//
//	Root     by: send, key (a call with a key of the program), child (with a generated ID) or id; new_key, new_id or
//	         new_debtor (with a value of NewID); otherwise a plain call
//	Lines    line (key: its debtor; for: the time of its price; again: that after a restore)
//	Actions  each lasts for its time: cut (all answers are lost), deny (the token is refused), down (the shop), outage (payments),
//	         retype (an outage, after which the inputs are texts), restore (the shop is lost that long after its backup), wait,
//	         sever (the shop is down, after it has ended with its answers under way),
//	         abandon (a cut, at whose end the operator ends the requests that wait)

const (
	debited  event = "debited"  // the called application has done the work of a line
	answered event = "answered" // a line has got its outcome, which is the record's id
	doubted  event = "doubted"  // the operator has ended a request in doubt
	givenUp  event = "given up" // the operator has ended a request that was still retried
	heldBack event = "parked"   // the order is parked in the end
	priced   event = "priced"   // an attempt at the price of a line has begun

	restored  event = "restored"  // the shop is about to start on its backup
	admitted  event = "admitted"  // it has not refused a change
	activated event = "activated" // the operator is about to end its hold

	succeeds, fails, isUnknown = "success", "failure", "unknown"

	outcomeUnknown = "outcome_unknown"

	keyLife = script.DoubtRetention * time.Millisecond

	// severedFor outlasts the prices, but no attempt, so the shop has recorded no failure when it ends.
	severedFor = 6 * time.Second
	// heldFor outlasts the prices, and the pauses between their attempts.
	heldFor = 10 * time.Second
)

var (
	purchase  = holdfast.NewWorkflow[holdfast.Void, holdfast.Void]("purchase")
	priceLine = holdfast.NewActivity[int, holdfast.Void]("price")
	noteDebit = holdfast.NewActivity[int, holdfast.Void]("note")
	debtors   = holdfast.NewEntity[int]("debtor")
	debitLine = holdfast.NewUpdate[int, holdfast.Void](debtors, "debit")
	ping      = holdfast.NewUpdate[holdfast.Void, holdfast.Void](debtors, "ping")
	shipLine  = holdfast.NewWorkflow[int, holdfast.Void]("ship")
)

// trader does the actions of a case, and has both programs. Its site is the shop.
type trader struct {
	*site
	payments *site
	port     livetest.Port
	link     atomic.Value // the action that disturbs it, or ""

	dir        string // of a shop that is restored; otherwise it has the store of its site
	isRestored atomic.Bool
	isRetyped  bool
}

func (x *trader) shopApp(context.Context) *holdfast.App {
	c := holdfast.Dial("localhost", client.WithHTTPClient(x.port.Client()))
	return holdfast.NewApp("shop", holdfast.Remote("payments", c, debtors, shipLine), purchase.Handle(x.purchase),
		priceLine.Handle(func(ctx context.Context, line int) (holdfast.Void, error) {
			x.partner.note(record{request: request{Key: strconv.Itoa(line)}, event: priced})
			takes := x.lines[line].Time("for")
			if x.isRestored.Load() {
				takes = cmp.Or(x.lines[line].Time("again"), takes)
			}
			select {
			case <-time.After(takes):
			case <-ctx.Done():
			}
			return holdfast.None, ctx.Err()
		}))
}

func (x *trader) purchase(ctx flow, none holdfast.Void) (holdfast.Void, error) {
	var strands []*holdfast.Future[holdfast.Void]
	for line, n := range x.lines {
		if n == nil || n.Op != "line" {
			continue
		}
		strands = append(strands, holdfast.Go(ctx, func(ctx flow) (holdfast.Void, error) {
			if _, err := priceLine.Call(ctx, line); err != nil {
				return none, err
			}
			x.debit(ctx, line)
			return none, nil
		}))
	}
	_, err := holdfast.All(ctx, strands...)
	return none, err
}

// debit makes the request of a line, and notes its outcome.
func (x *trader) debit(ctx flow, line int) {
	name, debtor := strconv.Itoa(line), x.lines[line].Word("key")
	var err error
	switch x.root.Word("by") {
	case "send":
		debitLine.Send(ctx, debtor, line)
		return
	case "key":
		_, err = debitLine.Call(ctx, debtor, line, holdfast.IdempotencyKey(name))
	case "child":
		_, err = shipLine.Call(ctx, "", line)
	case script.ByNewKey:
		_, err = debitLine.Call(ctx, debtor, line, holdfast.IdempotencyKey(ctx.NewID()))
	case script.ByNewID:
		_, err = shipLine.Call(ctx, "parcel-"+ctx.NewID(), line)
	case script.ByNewDebtor:
		_, err = debitLine.Call(ctx, ctx.NewID(), line)
	case "id":
		_, err = shipLine.Call(ctx, name, line)
	default:
		_, err = debitLine.Call(ctx, debtor, line)
	}

	outcome := fails
	if err == nil {
		outcome = succeeds
	} else if errors.Is(err, holdfast.ErrOutcomeUnknown) {
		outcome = isUnknown
	}
	x.partner.note(record{request: request{Key: name}, event: answered, id: outcome})
}

// paymentsApp returns the called application. After the action retype, its inputs are texts.
func (x *trader) paymentsApp() *holdfast.App {
	type debtor = *holdfast.UpdateContext[int]
	none := holdfast.None
	notes := noteDebit.Handle(func(_ context.Context, line int) (holdfast.Void, error) {
		x.partner.note(record{request: request{Key: strconv.Itoa(line)}, event: debited})
		return none, nil
	})
	if x.isRetyped {
		kind := holdfast.NewEntity[int]("debtor")
		return holdfast.NewApp("payments", notes,
			holdfast.NewUpdate[holdfast.Void, holdfast.Void](kind, "ping").Handle(func(debtor, holdfast.Void) (holdfast.Void, error) { return none, nil }),
			holdfast.NewUpdate[string, holdfast.Void](kind, "debit").Handle(func(debtor, string) (holdfast.Void, error) { return none, nil }),
			holdfast.NewWorkflow[string, holdfast.Void]("ship").Handle(func(flow, string) (holdfast.Void, error) { return none, nil }))
	}

	return holdfast.NewApp("payments", notes,
		ping.Handle(func(debtor, holdfast.Void) (holdfast.Void, error) { return none, nil }),
		debitLine.Handle(func(ctx debtor, line int) (holdfast.Void, error) {
			noteDebit.Send(ctx, line)
			return none, nil
		}),
		shipLine.Handle(func(ctx flow, line int) (holdfast.Void, error) { return noteDebit.Call(ctx, line) }).Retain(keyLife))
}

// launch is site.start for a server with a directory or a retention.
func (s *site) launch(config server.Config) {
	if config.DataDir == "" {
		data, err := s.store.Open()
		s.must(err)
		config.Host = data
	}
	config.Listen, config.MemoryBytesMax, config.Console = server.ListenOff, server.MemoryOff, server.ConsoleOff
	config.ShutdownTimeout = time.Millisecond
	config.Logger = slog.New(slog.DiscardHandler)

	made, err := server.New(config)
	s.must(err)
	running := livetest.Start(made)
	s.t.Cleanup(running.Cancel)
	s.server = made
	s.client = made.Client().With(s.t.Context())
	s.shutDown = func() { _ = running.Stop() } // Unfinished work is an error here.
	s.must(running.AwaitReady())
	pass(100 * time.Millisecond)
}

func (x *trader) openShop() {
	if x.dir == "" {
		x.start(x.shopApp)
		return
	}
	x.launch(server.Config{App: x.shopApp(x.t.Context()), DataDir: x.dir, Partitions: 1})
}

func (x *trader) openPayments() {
	x.payments.launch(server.Config{App: x.paymentsApp(), Retention: keyLife})
	handler := x.payments.server.Handler()
	x.port.Open(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch x.link.Load() {
		case "cut":
			handler.ServeHTTP(httptest.NewRecorder(), r)
			w.WriteHeader(http.StatusBadGateway)
		case "sever":
			handler.ServeHTTP(httptest.NewRecorder(), r)
			<-r.Context().Done()
		case "deny":
			refuseToken(w, r)
		default:
			handler.ServeHTTP(w, r)
		}
	}))
}

// trade executes a case.
func trade(s *site) history {
	x := &trader{site: s, payments: newSite(s.t, s.root)}
	if s.root.Contains("restore") {
		x.dir = s.t.TempDir()
	}
	x.openPayments()
	x.openShop()
	_, err := purchase.Submit(x.client, "1", holdfast.None)
	x.must(err)
	pass(100 * time.Millisecond)

	for _, n := range s.root.Body {
		x.act(n)
	}

	// The operator waits until each line has made its request.
	pass(time.Minute)
	for x.endRequests(doubted, func(code string) bool { return code == outcomeUnknown }) {
		pass(time.Minute)
	}
	status, err := purchase.Status(x.client, "1")
	x.must(err)
	if status.Parked != "" {
		x.partner.note(record{event: heldBack})
	}

	x.shutDown()
	x.payments.shutDown()
	pass(time.Minute)
	return history{records: x.partner.recorded(), status: status.Status}
}

func (x *trader) act(n *script.Node) {
	switch lasts := n.Time("for"); n.Op {
	case "wait":
		pass(lasts)
	case "cut", "deny":
		x.link.Store(n.Op)
		x.serveOthers(lasts)
		x.link.Store("")
	case "abandon":
		x.link.Store("cut")
		x.serveOthers(lasts)
		if !x.isRestored.Load() { // The guide rules this out after a restore: only an answer shows a swapped key.
			x.endRequests(givenUp, func(code string) bool { return code != outcomeUnknown })
		}
		x.link.Store("")
	case "sever":
		x.link.Store(n.Op)
		pass(severedFor)
		x.link.Store("")
		x.takeDown(lasts)
	case "down":
		x.takeDown(lasts)
	case "outage", "retype":
		x.port.Close()
		x.payments.shutDown()
		x.isRetyped = x.isRetyped || n.Op == "retype"
		pass(lasts)
		x.openPayments()
	case "restore":
		x.restore(lasts)
	}
}

// takeDown ends the shop for some time.
func (x *trader) takeDown(lasts time.Duration) {
	if x.dir == "" {
		x.crash()
	} else {
		x.shutDown()
	}
	x.serveOthers(lasts)
	x.openShop()
}

// serveOthers lets time pass, in which payments gets the keys of another client, and drops old ones.
func (x *trader) serveOthers(lasts time.Duration) {
	for range 4 {
		pass(lasts / 4)
		for _, debtor := range []string{"a", "b", "c", "d", "e", "f"} { // Each partition has some of them.
			_, err := ping.Call(x.payments.client, debtor, holdfast.None, holdfast.IdempotencyKey(time.Now().Format(time.RFC3339Nano)))
			x.must(err)
		}
	}
}

// restore backs the shop up, loses it after a time, and starts it on the backup. The operator activates that later.
func (x *trader) restore(after time.Duration) {
	x.dir = x.loseAfterBackup(x.dir, after, x.openShop)
	x.isRestored.Store(true)
	x.partner.note(record{event: restored})
	x.openShop()

	ctx, cancel := context.WithTimeout(x.t.Context(), time.Second)
	defer cancel()
	if _, err := purchase.Submit(x.server.Client().With(ctx), "2", holdfast.None); err == nil {
		x.partner.note(record{event: admitted})
	}
	pass(heldFor)

	x.partner.note(record{event: activated})
	x.operate(http.MethodPost, "/v1/activate")
}

// endRequests ends the waiting requests that the code of their last error selects, and reports whether there were any.
func (x *trader) endRequests(as event, selects func(code string) bool) (found bool) {
	var page struct {
		Waiting []struct {
			Kind, Key, ID string
			Error         struct{ Code string }
		}
	}
	x.must(json.Unmarshal(x.operate(http.MethodGet, "/v1/waiting?kind=remote.payments"), &page))
	for _, item := range page.Waiting {
		if selects(item.Error.Code) {
			x.operate(http.MethodPost, fmt.Sprintf("/v1/waiting/%s/%s/%s/end", item.Kind, item.Key, item.ID))
			x.partner.note(record{event: as})
			found = true
		}
	}
	return found
}

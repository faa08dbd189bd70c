//go:build integration

package model

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// This file runs the cases of the family script.Retries.

// purchase is the input of an update. Its Name is also the idempotency key, except in a job.
type purchase struct {
	Name, Shop, Else string
	Tail             bool
}

// sales has the turns that have taken effect, by the name of their purchase.
type sales struct{ Turns map[string][]string }

type shopContext = *holdfast.UpdateContext[sales]

var (
	shops     = holdfast.NewEntity[sales]("shop")
	shopBuy   = holdfast.NewUpdate[purchase, string](shops, "buy")
	shopSend  = holdfast.NewUpdate[purchase, holdfast.Void](shops, "order")
	shopBook  = holdfast.NewUpdate[[2]string, holdfast.Void](shops, "book")
	shopSales = holdfast.NewRead[holdfast.Void, sales](shops, "sales")
	buyFlow   = holdfast.NewWorkflow[purchase, string]("buying")
	buyJob    = holdfast.NewActivity[purchase, string]("buy")

	errTooFast = holdfast.NewError("too_fast", holdfast.Exhausted)
)

// ledgerKey names the entity that gets a message from each turn.
const ledgerKey = "ledger"

type retrySite struct {
	*site
	mutex  sync.Mutex
	quotas map[string]*script.Node // by shop
	turns  int
	seen   retryRecords
}

func (s *retrySite) app() *holdfast.App {
	return holdfast.NewApp("retries", shopBuy.Handle(s.buy), buyJob.Handle(buyAnywhere),
		shopSend.Handle(func(ctx shopContext, p purchase) (holdfast.Void, error) {
			shopBuy.Send(ctx, p.Shop, p, holdfast.IdempotencyKey(p.Name))
			return holdfast.None, nil
		}),
		shopBook.Handle(func(ctx shopContext, sale [2]string) (holdfast.Void, error) {
			ctx.State.add(sale[0], sale[1])
			return holdfast.None, nil
		}),
		shopSales.Handle(func(ctx *holdfast.ReadContext[sales], _ holdfast.Void) (sales, error) {
			return sales{ctx.State.Turns}, nil
		}),
		buyFlow.Handle(func(ctx *holdfast.WorkflowContext, p purchase) (string, error) {
			if p.Else != "" {
				return buyJob.Call(ctx, p)
			}
			return shopBuy.Call(ctx, p.Shop, p, holdfast.IdempotencyKey(p.Name))
		}))
}

func (s *sales) add(name string, turns ...string) {
	if s.Turns == nil {
		s.Turns = map[string][]string{}
	}
	s.Turns[name] = append(s.Turns[name], turns...)
}

// buy has its effects before it looks at the quota, so that a refusal has something to undo. Its result or
// its error names the turn, such as "later-7".
func (s *retrySite) buy(ctx shopContext, p purchase) (string, error) {
	if p.Tail {
		p.Tail = false
		return shopBuy.Tail(ctx, "store", p)
	}

	s.mutex.Lock()
	defer s.mutex.Unlock()
	quota := s.quotas[p.Shop]
	if quota == nil {
		quota = script.New("quota", "is=free")
	}
	s.turns++
	turn := fmt.Sprint(quota.Word("is"), "-", s.turns)
	ctx.State.add(p.Name, turn)
	shopBook.Send(ctx, ledgerKey, [2]string{p.Name, turn})

	refusal := errTooFast.Withf("%s", turn)
	if quota.Has("own") {
		refusal = holdfast.ErrResourceExhausted.Withf("%s", turn)
	}
	switch quota.Word("is") {
	case "later":
		return "", holdfast.RetryAfter(refusal, time.Second)
	case "stored":
		return "", refusal
	case "kept":
		return "", holdfast.Keep(holdfast.RetryAfter(refusal, time.Second))
	}
	return turn, nil
}

// buyAnywhere buys once only if its repeated first call gets the same refusal.
func buyAnywhere(ctx context.Context, p purchase) (string, error) {
	turn, err := shopBuy.Call(holdfast.ClientFrom(ctx), p.Shop, p)
	if err != nil && strings.Contains(err.Error(), "stored-") {
		p.Shop = p.Else
		turn, err = shopBuy.Call(holdfast.ClientFrom(ctx), p.Shop, p)
	}
	if holdfast.AttemptFrom(ctx).Number == 1 {
		return "", errors.New("the first attempt fails after its calls")
	}
	return turn, err
}

func runRetries(t *testing.T, root *script.Node) *retryRecords {
	s := &retrySite{site: newSite(t, root), quotas: map[string]*script.Node{}}
	s.start(s.app())
	for _, n := range root.Body {
		s.act(n)
		if !n.Has("rushed") {
			s.pass(pace)
		}
	}

	// With free quotas and a healthy server, each key must reach an answer that lasts.
	s.mutex.Lock()
	clear(s.quotas)
	s.mutex.Unlock()
	s.pass(5 * time.Second)
	for _, n := range root.Body {
		if n.Op == "try" {
			s.observe(purchaseOf(n), s.post, true)
		}
	}

	s.pass(time.Minute)
	for _, key := range []string{"a", "b", "c", "store"} {
		for name, turns := range s.salesOf(key).Turns {
			s.seen.sold.add(name, turns...)
		}
	}
	s.seen.booked = s.salesOf(ledgerKey)
	s.stop()
	return &s.seen
}

func (s *retrySite) salesOf(key string) sales {
	found, err := shopSales.Call(s.client, key, holdfast.None)
	s.must(err)
	return found
}

func purchaseOf(n *script.Node) purchase {
	p := purchase{Name: n.Word("to") + n.Word("key"), Shop: n.Word("to"), Tail: n.Has("tail")}
	if p.Tail {
		p.Name += "-tail"
	}
	return p
}

func (s *retrySite) act(n *script.Node) {
	switch n.Op {
	case "quota":
		s.mutex.Lock()
		defer s.mutex.Unlock()
		s.quotas[n.Word("to")] = n
	case "try":
		if n.Has("trip") {
			s.store.FailAppend(errors.New("the disk has failed"), n.Word("trip") == "stored")
		}
		s.requests.Go(func() { s.try(n) })
		if n.Has("trip") {
			s.recoverFromTrip()
		}
	case "job":
		_, err := buyFlow.Submit(s.client, "", purchase{Name: fmt.Sprint("job-", n.Line), Shop: n.Word("to"), Else: n.Word("else")})
		s.must(err)
	case "sleep":
		s.pass(n.Time("for"))
	case "crash":
		s.store.Crash()
		fallthrough
	case "restart":
		s.stop()
		s.start(s.app())
	}
}

// recoverFromTrip replaces a server whose next write fails. A refused request may write nothing, so another one follows.
func (s *retrySite) recoverFromTrip() {
	s.pass(pace)
	s.requests.Go(func() { _, _ = shopBook.Call(s.client, "scrap", [2]string{}) })
	s.pass(pace)
	s.stop()
	s.start(s.app())
}

// try sends a request. The laws see the results of the indirect ways in the state, and in the answers to later calls.
func (s *retrySite) try(n *script.Node) {
	switch p := purchaseOf(n); n.Word("by") {
	case "submit":
		_, _ = shopBuy.Submit(s.client, p.Shop, p, holdfast.IdempotencyKey(p.Name))
	case "send":
		_, _ = shopSend.Call(s.client, "sender", p)
	case "flow":
		_, _ = buyFlow.Submit(s.client, "", p)
	case "call":
		s.observe(p, s.call, false)
	default:
		s.observe(p, s.post, false)
	}
}

func (s *retrySite) observe(p purchase, send func(purchase) (text string, lasts bool), last bool) {
	s.mutex.Lock()
	a := retryAnswer{name: p.Name, after: len(s.seen.answers), last: last}
	s.mutex.Unlock()

	a.text, a.lasts = send(p)

	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.seen.answers = append(s.seen.answers, a)
}

func (s *retrySite) call(p purchase) (text string, lasts bool) {
	turn, err := shopBuy.Call(s.client, p.Shop, p, holdfast.IdempotencyKey(p.Name))
	if failure, ok := errors.AsType[*client.Error](err); ok {
		return failure.Message, failure.Final
	}
	return turn, err == nil
}

func (s *retrySite) post(p purchase) (text string, lasts bool) {
	body := fmt.Sprintf(`{"Name":%q,"Shop":%q,"Else":"","Tail":%t}`, p.Name, p.Shop, p.Tail)
	r := httptest.NewRequestWithContext(s.client, http.MethodPost, "http://localhost/v1/entities/shop/"+p.Shop+"/buy", strings.NewReader(body))
	r.Header.Set("Idempotency-Key", p.Name)
	w := httptest.NewRecorder()
	livetest.Direct(s.server.Handler()).ServeHTTP(w, r)

	var failure answer.Failure
	if json.Unmarshal(w.Body.Bytes(), &failure) == nil {
		return failure.Error.Message, failure.Final
	}
	return strings.Trim(w.Body.String(), "\"\n"), w.Code == http.StatusOK && w.Body.Len() > 0
}

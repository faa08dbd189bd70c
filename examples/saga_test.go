//go:build integration

package examples_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/examples/saga/shop"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: each order is paid and shipped once, or neither, also after crashes. Method: the
// World is a directory, which survives the process. The first request with an effect returns
// an error after the effect, as if its reply was lost.

// The environment of the process that serves.
const (
	directoryVariable = "HOLDFAST_SHOP_WORLD"
	patienceVariable  = "HOLDFAST_SHOP_PATIENCE"
)

func shopApp() *holdfast.App {
	s := &shop.Shop{World: world(os.Getenv(directoryVariable)), Prices: map[string]int64{"anvil": 25_000, "rope": 900, "unicorn": 50_000}, Patience: shop.PatienceDefault}
	if patience, err := time.ParseDuration(os.Getenv(patienceVariable)); err == nil {
		s.Patience = patience
	}
	return s.App()
}

// world has a file for each effect, named after the request and its token.
type world string

var errLost = errors.New("the answer is lost")

func (w world) path(what, token string) string { return filepath.Join(string(w), what+"-"+token) }

func (w world) once(what, token string, v any) error {
	content, err := json.Marshal(v)
	if err != nil {
		return err
	}
	file, err := os.CreateTemp(string(w), "new-")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	if _, err := file.Write(content); err != nil {
		return errors.Join(err, file.Close())
	}
	if err := file.Close(); err != nil {
		return err
	}
	// The file is complete or missing: the process may be killed at any point.
	switch err := os.Link(file.Name(), w.path(what, token)); {
	case errors.Is(err, fs.ErrExist):
		return nil
	case err != nil:
		return err
	}
	return errLost
}

// unless makes an effect that was not undone.
func (w world) unless(undone, what, token string, v any) error {
	if _, err := os.Stat(w.path(undone, token)); err == nil {
		return shop.ErrDeclined.Withf("%s", undone)
	}
	return w.once(what, token, v)
}

func (w world) Charge(_ context.Context, p shop.Payment) error {
	return w.unless("refund", "charge", p.Token, p.Order)
}

func (w world) Refund(_ context.Context, token string) error { return w.once("refund", token, nil) }

func (w world) Ship(_ context.Context, p shop.Parcel) error {
	if p.Article == "unicorn" {
		return shop.ErrSoldOut
	}
	return w.unless("recall", "ship", p.Token, p)
}

func (w world) Recall(_ context.Context, token string) error { return w.once("recall", token, nil) }

// Ask answers the question as the name of the order demands.
func (w world) Ask(ctx context.Context, q shop.Question) error {
	var err error
	switch kind(q.Order) {
	case "unanswered":
		return nil
	case "cancelled":
		return shop.Fulfil.Cancel(holdfast.ClientFrom(ctx), q.Order)
	case "declined":
		err = q.Reply.Resolve(holdfast.ClientFrom(ctx), false)
	default:
		err = q.Reply.Resolve(holdfast.ClientFrom(ctx), true)
	}
	if errors.Is(err, holdfast.ErrConflict) { // an earlier attempt has answered
		return nil
	}
	return err
}

func kind(order string) (kind string) {
	fmt.Sscan(order, &kind) // an empty name has an empty kind
	return kind
}

func orderOf(kind string) shop.Order {
	switch kind {
	case "soldout":
		return shop.Order{Article: "unicorn", Count: 1, Address: "Elm Street"}
	case "small", "moved":
		return shop.Order{Article: "rope", Count: 2, Address: "Elm Street"}
	case "unknown":
		return shop.Order{Article: "phoenix", Count: 1, Address: "Elm Street"}
	}
	return shop.Order{Article: "anvil", Count: 2, Address: "Elm Street"}
}

// TestOrdersAreFulfilledOrUndoneThroughCrashes has a shop that waits for a day, so that no
// answer is late on a busy machine.
func TestOrdersAreFulfilledOrUndoneThroughCrashes(t *testing.T) {
	orderThroughCrashes(t, 2, "approved", "declined", "cancelled", "soldout", "small", "moved", "unknown")
}

func TestUnansweredOrdersAreUndoneThroughCrashes(t *testing.T) {
	t.Setenv(patienceVariable, "100ms")
	orderThroughCrashes(t, 1, "unanswered", "small")
}

// orderThroughCrashes kills the process during orders of some kinds, and checks their effects.
func orderThroughCrashes(t *testing.T, rounds int, kinds ...string) {
	fulltest.Slow(t, killsProcesses)
	orderName := func(n int) string { return fmt.Sprintf("%s %d", kinds[n%len(kinds)], n) }
	// An activity that was in progress alone at five ends of the process is given up. The
	// activity ask is slow after a crash, because it calls its own server. So all orders end
	// after each four kills.
	const kills, each = 4, 7
	directory := t.TempDir()
	t.Setenv(directoryVariable, directory)
	s := start(t, "shop", 1)
	c := s.Client()
	begun := 0
	more := func(int) {
		for range each {
			begin(t, c, orderName(begun))
			begun++
		}
	}
	for range rounds {
		s.Survive(kills, more, "all orders have ended", func() bool {
			for n := range begun {
				if status, err := shop.Fulfil.Status(c, orderName(n)); err != nil || status.Status == "running" {
					return false
				}
			}
			return true
		})
	}
	done := read(t, directory)
	for n := range begun {
		checkOrder(t, c, orderName(n), done)
	}
}

// begin sends a change of the address before it starts an order: the signal is kept.
func begin(t *testing.T, c *holdfast.ClientContext, order string) {
	t.Helper()
	if kind(order) == "approved" || kind(order) == "moved" {
		if err := shop.Address.Submit(c, order, "Oak Street"); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := shop.Fulfil.Submit(c, order, orderOf(kind(order))); err != nil {
		t.Fatal(err)
	}
}

// deeds has the effects of an order.
type deeds struct {
	charged, refunded, shipped, recalled int
	address                              string
}

// read returns the effects by order.
func read(t *testing.T, directory string) map[string]*deeds {
	t.Helper()
	done := map[string]*deeds{}
	of := func(order string) *deeds {
		if done[order] == nil {
			done[order] = &deeds{}
		}
		return done[order]
	}
	for what, see := range map[string]func(undone int, content []byte) error{
		"charge": func(refunded int, content []byte) (err error) {
			var order string
			err = json.Unmarshal(content, &order)
			of(order).charged++
			of(order).refunded += refunded
			return err
		},
		"ship": func(recalled int, content []byte) (err error) {
			var p shop.Parcel
			err = json.Unmarshal(content, &p)
			of(p.Order).shipped++
			of(p.Order).recalled += recalled
			of(p.Order).address = p.Address
			return err
		},
	} {
		undo := map[string]string{"charge": "refund", "ship": "recall"}[what]
		paths, _ := filepath.Glob(filepath.Join(directory, what+"-*")) // the pattern is valid
		for _, path := range paths {
			undone := 0
			if _, err := os.Stat(world(directory).path(undo, filepath.Base(path)[len(what)+1:])); err == nil {
				undone = 1
			}
			content, err := os.ReadFile(path)
			if err == nil {
				err = see(undone, content)
			}
			if err != nil {
				t.Fatal(path, err)
			}
		}
	}
	return done
}

func checkOrder(t *testing.T, c *holdfast.ClientContext, order string, done map[string]*deeds) {
	t.Helper()
	refunded := deeds{charged: 1, refunded: 1}
	want := map[string]struct {
		deeds deeds
		err   error
		stage string
	}{
		"approved":   {deeds{charged: 1, shipped: 1, address: "Oak Street"}, nil, "shipped"},
		"small":      {deeds{charged: 1, shipped: 1, address: "Elm Street"}, nil, "shipped"},
		"moved":      {deeds{charged: 1, shipped: 1, address: "Oak Street"}, nil, "shipped"},
		"declined":   {refunded, shop.ErrDeclined, "undoing"},
		"unanswered": {refunded, shop.ErrDeclined, "undoing"},
		"cancelled":  {refunded, holdfast.ErrCancelled, "undoing"},
		"soldout":    {refunded, shop.ErrSoldOut, "undoing"},
		"unknown":    {deeds{}, shop.ErrArticle, "pricing"},
	}[kind(order)]
	var got deeds
	if d := done[order]; d != nil {
		got = *d
	}
	parcel, err := shop.Fulfil.Result(c, order)
	if got != want.deeds || !errors.Is(err, want.err) || parcel.Address != want.deeds.address {
		t.Errorf("order %s: got %+v, parcel %+v, error %v; want %+v", order, got, parcel, err, want)
	}
	if stage, err := shop.Stage.Call(c, order, holdfast.None); err != nil || stage != want.stage {
		t.Errorf("order %s is in stage %q, %v, want %q", order, stage, err, want.stage)
	}
}

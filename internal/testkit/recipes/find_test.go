//go:build integration

package recipes

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
)

var (
	Orders  = holdfast.NewWorkflow[string, holdfast.Void]("order")
	Carrier = holdfast.NewAttribute[string](Orders, "carrier")
)

func cancelOrders(c *holdfast.ClientContext, carrier string) error {
	for run, err := range Orders.FindRuns(c, holdfast.RunFilter{Open: true, Attribute: "carrier", Value: carrier}) {
		if err != nil {
			return err
		}
		err = Orders.Cancel(c, run.ID)
		hasEnded := errors.Is(err, holdfast.ErrConflict) || errors.Is(err, holdfast.ErrNotFound)
		if err != nil && !hasEnded {
			return err
		}
	}
	return nil
}

// awaitPart is an order that waits for a part with the same carrier. It fails as soon as that part is cancelled.
func awaitPart(ctx *holdfast.WorkflowContext, carrier string) (holdfast.Void, error) {
	Carrier.Set(ctx, carrier)
	if strings.HasSuffix(ctx.ID(), "-part") {
		return holdfast.None, ctx.Sleep(24 * time.Hour)
	}
	if err := ctx.Sleep(time.Second); err != nil {
		return holdfast.None, err
	}
	return Orders.Call(ctx, ctx.ID()+"-part", carrier)
}

func TestAllOrdersOfACarrierEndAlthoughSomeEndMeanwhile(t *testing.T) {
	inSite(t, holdfast.NewApp("shop", Orders.Handle(awaitPart)), func(s *site) {
		for n := range 25 {
			_, err := Orders.Submit(s.c, fmt.Sprint(n), []string{"ship", "rail"}[n/20])
			must(s, err)
		}
		time.Sleep(time.Minute)

		must(s, cancelOrders(s.c, "ship"))
		synctest.Wait()
		for carrier, want := range map[string]int{"ship": 0, "rail": 10} {
			open := 0
			for _, err := range Orders.FindRuns(s.c, holdfast.RunFilter{Open: true, Attribute: "carrier", Value: carrier}) {
				must(s, err)
				open++
			}
			if open != want {
				s.Errorf("%s has %d open runs, want %d", carrier, open, want)
			}
		}
	})
}

//go:build integration

package embedding

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: RenewIfFailed repeats no charge of a remote run whose refund has failed, regardless of the error's message.
// Method: a client starts the parent twice, and the callee counts its charges.

var (
	bookings = holdfast.NewWorkflow[string, string]("booking")
	seats    = holdfast.NewWorkflow[string, string]("seat")
)

// bookingsApp charges, and then fails in the way that the input names.
func bookingsApp(charges *atomic.Int32) *holdfast.App {
	book := func(ctx flow, way string) (string, error) {
		if way == "grandchild" {
			_, _ = seats.Call(ctx, "", "stuck")
			return "", errNotTaken
		}

		ctx.OnFailure(func(flow) error {
			if way == "stuck" {
				return errors.New("the bank is closed")
			}
			return nil
		})
		if _, err := holdfast.Step(ctx, "charge", func(context.Context) (int32, error) { return charges.Add(1), nil }); err != nil {
			return "", err
		}
		if way == "misleading" {
			return "", errNotTaken.Withf("overbooked; compensation: a voucher")
		}
		return "", errors.New("sold out")
	}
	return holdfast.NewApp("travel", bookings.Handle(book), seats.Handle(book))
}

// withoutFact is a connection to a callee of release 0.9.0, whose answers say nothing about compensations.
type withoutFact struct{ client.Conn }

var factOfCompensation = regexp.MustCompile(`,"compensation_failed":\w+`)

func (c withoutFact) Invoke(ctx context.Context, r client.Request) (client.Reply, error) {
	reply, err := c.Conn.Invoke(ctx, r)
	reply.Body = factOfCompensation.ReplaceAll(reply.Body, nil)
	return reply, err
}

func TestRenewIfFailedKnowsTheCompensationsOfARemoteChild(t *testing.T) {
	for _, c := range []struct {
		way              string
		verbose, isOlder bool
		charges          int32
	}{
		{way: "stuck", charges: 1},
		{way: "stuck", verbose: true, charges: 1},
		{way: "stuck", verbose: true, isOlder: true, charges: 1},
		{way: "grandchild", charges: 1},
		{way: "refunded", charges: 2},
		{way: "refunded", isOlder: true, charges: 2},
		{way: "misleading", charges: 2},
	} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			inBubble(t, func(t *testing.T, r *rig) {
				var charges atomic.Int32
				callee := newRig(t).start(bookingsApp(&charges), func(config *server.Config) { config.VerboseErrors = &c.verbose })
				travel := dial(t, "localhost", callee.Handler())
				if c.isOlder {
					travel = holdfast.NewClient(withoutFact{travel.Conn()})
				}
				r.start(appOf(holdfast.Remote("travel", travel, bookings),
					job.Handle(func(ctx flow, way string) (string, error) { return bookings.Call(ctx, "", way) })))

				for range 2 {
					_, err := job.Call(r.c, "j", c.way, holdfast.OnConflict(holdfast.RenewIfFailed))
					if c.way == "stuck" && !c.verbose {
						matches(t, fmt.Sprint(err), "error_id")
						lacks(t, fmt.Sprint(err), "bank")
					}
				}

				equal(t, charges.Load(), c.charges)
			})
		})
	}
}

// Command billing bills the subscriptions of several tenants each month, and reminds customers whose cards were
// declined. See README.md beside this file. The payment partner is a fake.
//
//	go run ./examples/billing serve
//
// Invariants:
//
//  1. A subscription gets one invoice in each month, on the day of signing up or on the last day.
//  2. All attempts to charge an invoice have the same idempotency key.
//  3. An invoice is past due from its declined charge until it is paid or written off.
package main

import (
	"context"
	"log/slog"

	"github.com/holdfast-io/holdfast/server"
)

func main() { server.Main(withPayments(app(fakePartner)), server.Site("127.0.0.1:8080", routes)) }

func fakePartner(_ context.Context, in Invoice) (accepted bool, err error) {
	slog.Info("charging", "tenant", in.Tenant, "cents", in.Cents)
	return in.Card != "expired", nil
}

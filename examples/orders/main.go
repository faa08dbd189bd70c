// Command orders is an order service for several tenants, with a queue, workers, schedules,
// progress and a view. See README.md beside this file. The carrier and the renderer are fakes.
//
//	go run ./examples/orders serve --pool documents
//
// Then open http://localhost:8080.
//
// Invariants:
//
//  1. The carrier gets at most five requests in any second for each tenant, important orders first.
//  2. Each shipped order is counted in one report.
//  3. An order is in the list of its customer from its start until its end.
package main

import (
	"context"
	"fmt"
	"hash/crc32"
	"log/slog"
	"math/rand/v2"
	"net/url"
	"time"

	"github.com/holdfast-io/holdfast/server"
)

func main() {
	server.Main(app(fakeCarrier, fakeRenderer), server.Site("127.0.0.1:8080", routes))
}

func fakeCarrier(_ context.Context, key string, o Order) (label string, pause time.Duration, err error) {
	if rand.N(10) == 0 {
		return "", 2 * time.Second, nil
	}
	label = fmt.Sprintf("P%08X", crc32.ChecksumIEEE([]byte(key)))
	slog.Info("booked", "tenant", o.Tenant, "important", o.Important, "label", label)
	return label, 0, nil
}

func fakeRenderer(ctx context.Context, title string) (string, error) {
	select {
	case <-time.After(time.Second):
		slog.Info("rendered", "title", title)
		return "documents/" + url.PathEscape(title) + ".pdf", nil
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

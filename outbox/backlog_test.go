//go:build integration

package outbox_test

import (
	"testing"
	"time"

	driver "github.com/holdfast-io/holdfast/internal/frontend/outbox"
	"github.com/holdfast-io/holdfast/internal/program/broker"
)

func TestRowThatAnEarlierSourceLeftUnreadIsNoRepeat(t *testing.T) {
	r := newRig(t, welcome, false)
	r.add("ada", "ada", "ada")
	conn, err := driver.Open(broker.Config{URL: r.url})
	must(t, err)
	defer conn.Close()
	bounds, err := conn.Bounds(t.Context(), "signups", time.Time{})
	must(t, err)
	earlier, err := conn.OpenReader(t.Context(), "earlier", "signups", broker.Position{ID: bounds.ID, Next: bounds.First})
	must(t, err)
	_, err = earlier.Read(t.Context(), 2, 1<<20)
	must(t, err)
	earlier.Close()

	r.execute(handOver)
	r.start()
	r.await("sources/signups", `"taken":2,"dead_letters":1`)
	r.wantEnrolled("ada")
}

//go:build integration

package server

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func TestMonthlyReminderWaitsForTheLastUpgrade(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	var log livetest.Buffer
	schema, c := newSchema(t, database.ForTest(t))
	c.Logger = slog.New(slog.NewTextHandler(&log, nil))
	subs := holdfast.NewEntity[int]("sub")
	renew := holdfast.NewUpdate[int, int](subs, "renew")
	c.App = holdfast.NewApp("subs", renew.Handle(func(ctx *holdfast.UpdateContext[int], day int) (int, error) {
		renew.Remind(ctx, "month", holdfast.MonthlyIn("UTC", day, "09:00"), day)
		return day, nil
	}))
	s := startServer(t, c).waitReady()
	t.Cleanup(func() { s.ended <- s.end() })
	announce(t, schema, msg.ReaderRows) // as release 0.3.0 does
	caller := newPress(t).client(s)
	if _, err := renew.Call(caller, "last", 31); err != nil {
		t.Fatal(err)
	}
	if _, err := renew.Submit(caller, "novel", 30); err != nil {
		t.Fatal(err)
	}
	livetest.Eventually(t, "the turn is postponed", func() bool { return strings.Contains(log.String(), "this feature is unknown to node") })
	announce(t, schema, msg.ReaderAnnounced)
	livetest.Eventually(t, "the reminder is set", func() bool {
		list, _ := subs.Reminders(caller, "novel")
		return len(list) == 1 && list[0].Cron == "CRON_TZ=UTC 0 9 30L * *"
	})
}

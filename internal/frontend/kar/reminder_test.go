package kar_test

import (
	"math"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/kar"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
)

func TestPeriodicReminderIsDueAfterNow(t *testing.T) {
	for period, want := range map[time.Duration]msg.Time{300: 1300, 400: 1300, 5000: 5100, math.MaxInt64: msg.Never} {
		stored := codec.Append(nil, &kar.Reminder{Path: "/m", Due: 100, Period: period})
		turn := turnOf(kar.HandlerReminder, msg.MessageTimer, &kar.Actor{}, nil, fields{kar.FieldReminders: {"id": stored}})
		turn.Message.Reminder = "r:id"
		if o := outcomeOf(t, turn); len(o.Remind) != 1 || o.Remind[0].Due != want {
			t.Errorf("period %d: got %+v, want one timer at %d", period, o.Remind, want)
		}
	}
}

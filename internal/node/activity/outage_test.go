package activity_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/activity"
)

func TestOutageIsLoggedOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, activity.Config{}, map[string]function{
			"charge":  func(c *call) error { return fmt.Errorf("no answer for %s", c.Target) },
			"decline": func(*call) error { return msg.Errorf("declined", "no money") },
		})
		for step := range msg.StepNumber(100) {
			r.submit(run(2*step+1, "charge"), run(2*step+2, "decline"))
			time.Sleep(time.Second)
		}
		err := r.Close(t.Context())
		if log := r.logged(); err != nil || strings.Count(log, "\n") != 2 || !strings.Contains(log, "kind=order activity=charge code=failed failures=60 ") {
			t.Errorf("got %v and\n%swant two lines about charge", err, log)
		}
	})
}

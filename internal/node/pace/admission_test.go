package pace

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestManyRunsDuringALongLagCloseTheGate(t *testing.T) {
	for lag, closes := range map[time.Duration]bool{20 * time.Millisecond: false, 200 * time.Millisecond: true} {
		synctest.Test(t, func(t *testing.T) {
			g := NewGate([]msg.Kind{{Name: "order", Form: msg.FormWorkflow}}, &script{lag: lag}, slog.New(slog.DiscardHandler))
			for range 3000 { // executors take each turn at once
				g.AdmissionQueue("order").Queued(&msg.Turn{Awaited: true})
				g.AdmissionQueue("order").Taken()
				time.Sleep(100 * time.Microsecond)
			}
			if g.IsOpen() == closes {
				t.Errorf("with a lag of %v, open is %v", lag, closes)
			}
			time.Sleep(time.Second)
			if !g.IsOpen() {
				t.Error("the gate stays closed without work")
			}
		})
	}
}

package executor_test

import (
	"runtime"
	"testing"
	"testing/synctest"
	"weak"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/executor"
)

// A turn has the state of its target, which may be a journal that fills half of the memory.
func TestIdleExecutorKeepsNoTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(executor.Config{Executors: 1}, nil)
		defer r.Close(t.Context())
		turn := &msg.Turn{Run: 1, Message: &msg.Message{Handler: "quick"}}
		kept := weak.Make(turn)
		r.Submit([]*msg.Turn{turn})
		synctest.Wait()
		if runtime.GC(); kept.Value() != nil {
			t.Error("the turn is still in memory")
		}
	})
}

package engine

import (
	"fmt"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// buryCleanup writes the dead letter of a run whose cleanup has failed into its last record. The letter has no
// input, because only the code of the run knows the work that is left.
func (f runRecord) buryCleanup(err *msg.Error) {
	run := fmt.Sprint(f.w.Run)
	f.p.addDeadLetter(f.Record, msg.DeadLetter{
		ID:      f.p.derivedInvocation(msg.FingerprintOf("cleanup", f.i.ref.String(), run)),
		Reason:  fmt.Sprintf("a cleanup of run %s has failed: %v", run, err),
		Message: msg.Message{Kind: msg.MessageReply, Target: f.i.ref, Handler: msg.HandlerRun},
	})
}

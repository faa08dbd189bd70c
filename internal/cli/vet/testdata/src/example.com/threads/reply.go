package threads

import (
	"runtime"
	"time"

	"github.com/holdfast-io/holdfast"
)

// replying keeps no thread across a wait, because a reply does not wait.
func replying(ctx *holdfast.WorkflowContext, asked *holdfast.Asked[int, time.Time]) {
	runtime.LockOSThread()
	asked.Reply(ctx, time.Now(), nil) // want `time.Now`
	runtime.UnlockOSThread()
}

package server

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/rollout"
)

// olderLasts is the time for which an answer about the releases of the members counts. Each question goes to the
// database or to all replicas.
const olderLasts = time.Second

// olderMembers names the members whose release is the cause of a refusal. It is safe for concurrent use.
type olderMembers struct {
	check func(context.Context) error // see node.Config.CheckUpgraded; nil on a single server, and set before the gate opens

	checkReader atomic.Pointer[func(context.Context, int) error] // whether all members know a format; nil on a single server

	mu      sync.Mutex
	older   error
	checked time.Time
}

// explain replaces the answer of an older member that does not know a request. It returns other errors unchanged.
func (o *olderMembers) explain(ctx context.Context, refusal *msg.Error) *msg.Error {
	if o.check == nil || !rollout.IsLacking(refusal) {
		return refusal
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if time.Since(o.checked) >= olderLasts {
		o.older = o.check(context.WithoutCancel(ctx)) // other requests share the answer; the check has a time limit
		o.checked = time.Now()
	}
	if errors.Is(o.older, host.ErrOlderNode) {
		return rollout.Refusal(o.older)
	}
	return refusal
}

// refuseFacts is program.Description.Older.
func (o *olderMembers) refuseFacts(ctx context.Context) *msg.Error {
	check := o.checkReader.Load()
	if check == nil {
		return nil
	}
	switch err := (*check)(ctx, msg.ReaderFacts); {
	case errors.Is(err, host.ErrOlderNode):
		return rollout.Refusal(err)
	case err != nil:
		return msg.Errorf(msg.CodeUnavailable, "ask the members for their releases: %v", err)
	}
	return nil
}

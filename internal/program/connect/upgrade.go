package connect

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file holds back the first signals of a source while a node has release 0.3.0, which sends no receipts for them.
// With Outcome.Novel, a webhook would refuse deliveries, and a startup request would wait behind a refused batch.

// upgradeWait bounds one question about the versions of the nodes. The retry of the waiting records asks again.
const upgradeWait = 5 * time.Second

// upgrade caches the result of Config.CheckUpgraded, for which a turn must not wait.
type upgrade struct {
	asking sync.Mutex // Program.Close waits for it
	done   atomic.Bool
	failed atomic.Pointer[error] // of the last check
}

// isDone reports whether a check has passed, and otherwise begins one.
func (u *upgrade) isDone(check func(context.Context) error) bool {
	if !u.done.Load() && u.asking.TryLock() {
		go func() {
			defer u.asking.Unlock()
			ctx, cancel := context.WithTimeout(context.Background(), upgradeWait)
			defer cancel()
			if err := check(ctx); err != nil {
				u.failed.Store(&err)
				return
			}
			u.done.Store(true)
		}()
	}
	return u.done.Load()
}

// checkSending returns the reason why records have to wait, or nil. It has no text while the first check runs.
func (t *turn) checkSending(rule *SourceRule) *msg.Error {
	if rule.target().sort == toService {
		return t.findCallee(rule)
	}
	c := &t.program.config
	if err := c.checkTarget(rule); err != nil || c.CheckUpgraded == nil || rule.target().sort != toSignal {
		return err
	}
	if _, found := t.fields.Entry(fieldOwn, keyUpgraded); found {
		return nil
	}
	if !t.program.upgrade.isDone(c.CheckUpgraded) {
		failed := t.program.upgrade.failed.Load()
		if failed == nil {
			return &msg.Error{Code: msg.CodeUnavailable}
		}
		return msg.Errorf(msg.CodeUnavailable, "signals wait: %v", *failed)
	}
	t.Refusal = "" // it would stay for as long as a signal is open
	t.put(fieldOwn, keyUpgraded, []byte{1})
	return nil
}

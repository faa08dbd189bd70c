package server

import (
	"context"
	"fmt"
	"hash/maphash"
	"log/slog"
	"slices"
	"sync"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/base/readiness"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// concealedMax limits the list of logged failures. A failure that is no longer in the list
// is logged again when it is next concealed.
const concealedMax = 1024

// concealing is a Door that hides the texts of panics and plain errors from callers,
// because they may contain secrets. The caller gets an id instead, and the log has the
// text with this id. Errors with a code of the application are meant for callers and are
// not changed.
type concealing struct {
	publicDoor
	logger *slog.Logger
	seed   maphash.Seed

	mu     sync.Mutex
	logged []string // ids, the oldest first
}

func newConcealing(d publicDoor, logger *slog.Logger) *concealing {
	return &concealing{publicDoor: d, logger: logger, seed: maphash.MakeSeed()}
}

// Ready implements httpapi.Door.
func (c *concealing) Ready() error { return readiness.Public(c.publicDoor.Ready()) }

// Do implements httpapi.Door. It does not change inputs, states, histories and the lists
// for operators, or anything for an operator who has logged in.
func (c *concealing) Do(ctx context.Context, r *msg.Request) msg.Reply {
	operation, target, handler := r.Operation, r.Target, r.Handler
	reply := c.publicDoor.Do(ctx, r)
	if isOperator(ctx) || operation == msg.OperationHistory && reply.Err == nil {
		return reply
	}
	if quotes(reply.Err, reply.Status == msg.StatusFailed) {
		reply.Err = c.conceal(reply.Err, target, handler)
	}
	if w := reply.Workflow; w != nil && quotes(w.Err, true) {
		shown := *w // the engine may share the original
		shown.Err = c.conceal(w.Err, target, msg.HandlerRun)
		reply.Workflow = &shown
	}
	if operation == msg.OperationDescribe || operation == msg.OperationWatch {
		reply.Parked = c.concealParked(reply.Parked)
	}
	c.concealPending(reply.Pending, r)
	return reply
}

// isOperator reports whether the caller of a request has logged in with the role operate.
func isOperator(ctx context.Context) bool {
	caller := access.CallerFrom(ctx)
	return caller != nil && caller.Role == access.Operate
}

// concealPending changes the errors of steps that are retried and the reasons of parked
// targets. No other reply shares the list.
func (c *concealing) concealPending(list []msg.Pending, r *msg.Request) {
	for i := range list {
		x := &list[i]
		if quotes(x.Err, true) {
			x.Err = c.conceal(x.Err, r.Holder.Workflow, msg.HandlerRun)
		}
		if x.Reason != "" {
			x.Reason = c.conceal(msg.Errorf(msg.CodeFailed, "%s", x.Reason), r.Target, "").Message
		}
	}
}

// concealParked returns the list without the reasons, which may be texts of panics.
func (c *concealing) concealParked(list []msg.Parked) []msg.Parked {
	list = slices.Clone(list)
	for i := range list {
		reason := msg.Errorf(msg.CodeFailed, "%s", list[i].Reason)
		list[i].Reason = c.conceal(reason, list[i].Target, msg.HandlerRun).Message
	}
	return list
}

// quotes reports whether the text of an error can contain that of a panic or plain error.
// The outcome deadline_exceeded of an activity has the text of its last attempt; the
// refusal of a request with the same code does not.
func quotes(e *msg.Error, outcome bool) bool {
	if e == nil {
		return false
	}
	switch e.Code {
	case msg.CodeFailed, msg.CodePanic, msg.CodeQuarantined:
		return true
	case msg.CodeDeadlineExceeded:
		return outcome
	}
	return false
}

// conceal returns an error with an id in place of the text, and logs both.
func (c *concealing) conceal(e *msg.Error, target msg.Ref, handler string) *msg.Error {
	id := fmt.Sprintf("%016x", maphash.String(c.seed, e.Code+"\x00"+e.Message))
	if c.isNew(id) {
		c.logger.Warn("error concealed from an HTTP caller", "error_id", id, "code", e.Code,
			"kind", target.Kind, "key", target.Key, "handler", handler, "error", e.Message)
	}
	return &msg.Error{Code: e.Code, Class: e.Class, Also: e.Also, Message: "the reason is in the server's log with error_id " + id}
}

// isNew adds an id to the list of logged failures. It returns false if the list has it.
func (c *concealing) isNew(id string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if slices.Contains(c.logged, id) {
		return false
	}
	if len(c.logged) >= concealedMax {
		c.logged = slices.Delete(c.logged, 0, 1)
	}
	c.logged = append(c.logged, id)
	return true
}

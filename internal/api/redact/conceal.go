package redact

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"log/slog"
	"slices"
	"sync"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// concealedMax limits the list of logged failures. A failure that is no longer in the list
// is logged again when it is next concealed.
const concealedMax = 1024

// concealer replaces private texts by an id, and logs them with this id.
type concealer struct {
	logger *slog.Logger
	seed   maphash.Seed

	mu     sync.Mutex
	logged []string // ids, the oldest first
}

func newConcealer(logger *slog.Logger) *concealer {
	return &concealer{logger: logger, seed: maphash.MakeSeed()}
}

// reply conceals the private texts of a reply. It does not change inputs, states, histories, and the
// replies to requests that need the role operate.
func (c *concealer) reply(q question, reply *msg.Reply) {
	if reply.Err != nil {
		reply.Err = c.error(reply.Err, reply.Status == msg.StatusFailed, q.target, q.handler)
	}
	switch q.operation {
	case msg.OperationHistory, msg.OperationParked, msg.OperationDetails:
		return
	case msg.OperationAwait:
		c.ends(reply, q.target.Kind)
		return
	}
	if w := reply.Workflow; w != nil && w.Err != nil {
		shown := *w
		shown.Err = c.error(w.Err, true, q.target, msg.HandlerRun)
		reply.Workflow = &shown
	}
	reply.Parked = slices.Clone(reply.Parked)
	for n := range reply.Parked {
		p := &reply.Parked[n]
		p.Reason = c.reason(p.Reason, p.Target)
	}
	c.pending(reply.Pending, q.target)
}

// parked conceals the reason for which the run of a row is parked.
func (c *concealer) parked(d *msg.Detail) {
	if d.Parked != nil {
		d.Parked = new(*d.Parked)
		d.Parked.Reason = c.reason(d.Parked.Reason, d.Parked.Target)
	}
}

// ends conceals the errors of the starts in the reply to an await.
func (c *concealer) ends(reply *msg.Reply, workflow string) {
	ends := reply.TakeEnds()
	for _, end := range ends {
		if end.Err != nil {
			end.Err = c.error(end.Err, true, msg.Ref{Kind: workflow, Key: end.ID}, msg.HandlerRun)
		}
		reply.AddEnd(end)
	}
}

// pending conceals the errors of steps that are retried, and the reasons of parked targets. No other
// reply shares the list.
func (c *concealer) pending(list []msg.Pending, at msg.Ref) {
	for n := range list {
		x := &list[n]
		x.Outcome = nil // it belongs to the history
		if x.Err != nil {
			x.Err = c.error(x.Err, true, at, msg.HandlerRun)
		}
		if x.Reason != "" && x.Obstacle != msg.ObstacleWorker { // that reason is the name of a pool
			x.Reason = c.reason(x.Reason, at)
		}
	}
}

// reason conceals the reason of a fault.
func (c *concealer) reason(text string, of msg.Ref) string {
	return c.error(&msg.Error{Code: msg.CodeFailed, Message: text}, true, of, "").Message
}

// error returns an error with an id in place of its private part.
func (c *concealer) error(e *msg.Error, outcome bool, target msg.Ref, handler string) *msg.Error {
	public, private := e.Split(outcome)
	if private == "" && !e.IsPlain() {
		if e.Log != "" {
			e = new(*e)
			e.Log = ""
		}
		return e
	}

	id := fmt.Sprintf("%016x", maphash.String(c.seed, e.Code+"\x00"+e.Message))
	if c.isNew(id) {
		c.logger.Warn("error concealed from an HTTP caller", "error_id", id, "code", e.Code,
			"kind", target.Kind, "key", target.Key, "handler", handler, "error", e.Message)
	}

	shown := &msg.Error{Code: e.Code, Class: e.Class, Also: e.Also, Message: public + "the reason is in the server's log with error_id " + id}
	shown.Advice = e.Advice
	shown.Unapplied = e.Unapplied
	shown = shown.WithCompensations(cmp.Or(e.Compensations, msg.RelayedCompensations(msg.HasFailedCompensation(e))))
	switch {
	case e.IsPlain():
	case e.Has(invoke.CodeTerminal):
		// The detail of this error repeats its message, so it is built anew.
		failure := invoke.FailureOf(e)
		failure.Message = shown.Message
		shown.Detail = invoke.ErrorOf(failure).Detail
	default:
		shown.Detail = e.Detail
	}
	return shown.MarkQuotes()
}

// isNew adds an id to the list of logged failures. It returns false if the list has it.
func (c *concealer) isNew(id string) bool {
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

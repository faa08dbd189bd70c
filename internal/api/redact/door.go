package redact

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
)

// Config configures a Door. Door and Logger are required.
type Config struct {
	Door    translate.Door
	Logger  *slog.Logger // gets the texts that are concealed
	Verbose bool         // each caller gets the private texts of its own errors

	Carried  msg.Carried
	Visitors bool // all callers are end users, as those with a prefix are
}

// Door passes requests on, and redacts their replies. It is safe for concurrent use.
type Door struct {
	inner     translate.Door
	verbose   bool
	carried   msg.Carried
	visitors  bool
	concealer *concealer
}

var (
	_ translate.Door      = (*Door)(nil)
	_ translate.Presenter = (*Door)(nil)
)

// New returns a Door.
func New(c Config) *Door {
	return &Door{inner: c.Door, verbose: c.Verbose, carried: c.Carried, visitors: c.Visitors, concealer: newConcealer(c.Logger)}
}

// Describe implements translate.Door.
func (d *Door) Describe() program.Description { return d.inner.Describe() }

// ClockOffset implements translate.Clocked.
func (d *Door) ClockOffset() time.Duration { return translate.ClockOffset(d.inner) }

// Do implements translate.Door.
func (d *Door) Do(ctx context.Context, r *msg.Request) (reply msg.Reply) {
	// The middleware of a site decides by the path, which does not name the runs of an await.
	if d.visitors && r.Operation == msg.OperationAwait {
		return msg.Reply{Err: access.Deny(ctx, "a site does not serve /v1/await: call the server's own port")}
	}

	caller := access.CallerFrom(ctx)
	if len(d.carried) > 0 {
		if err := d.settleHeaders(ctx, caller, r); err != nil {
			return msg.Reply{Err: err}
		}
	}

	asked := question{r.Operation, r.Target, r.Handler} // the inner Door owns the request
	if caller != nil && caller.IsLimited() {
		reply = d.doWithin(ctx, caller, r)
	} else {
		reply = d.inner.Do(ctx, r)
	}

	if asked.operation == msg.OperationDescribe && caller != nil && !caller.HasWhole(asked.target.Kind) {
		reply.State = withoutLabels(reply.State) // they belong to the history, as inputs do
	}
	if asked.operation == msg.OperationPending && !d.showsHeartbeats(ctx, caller, asked.target) {
		dropHeartbeats(reply.Pending)
	}
	if d.conceals(caller) && !translate.ReadsHistory(ctx, asked.target) {
		d.concealer.reply(asked, &reply)
		if reply.Findings != nil && translate.ServesStatusList(ctx) {
			changeDetails(&reply, d.concealer.parked)
		}
	}
	if isBrief(ctx) {
		shortenReply(asked, &reply)
	}
	return reply
}

// question is the part of a request that its reply is about.
type question struct {
	operation msg.Operation
	target    msg.Ref
	handler   string
}

// conceals reports whether private texts are concealed from a caller, which is nil without a login.
func (d *Door) conceals(caller *access.Caller) bool {
	return !d.verbose && (caller == nil || caller.Role != access.Operate)
}

// showsHeartbeats reports whether a caller, which is nil without a login, gets the heartbeats of a run. A site may
// offer its visitors the status without the history.
func (d *Door) showsHeartbeats(ctx context.Context, caller *access.Caller, run msg.Ref) bool {
	if caller != nil {
		return caller.HasWhole(run.Kind)
	}
	return !d.visitors || translate.ShowsHistory(ctx, run)
}

// End redacts the reply to a call of a handler that has not passed Do.
func (d *Door) End(ctx context.Context, target msg.Ref, handler string, reply *msg.Reply) {
	if reply.Err != nil && d.conceals(access.CallerFrom(ctx)) {
		d.concealer.reply(question{msg.OperationCall, target, handler}, reply)
	}
}

// Present implements translate.Presenter. A migration needs the whole state, so Do cannot shorten it.
func (d *Door) Present(ctx context.Context, of msg.Ref, stored *msg.Snapshot) (*msg.Snapshot, error) {
	state, err := d.inner.Describe().Present.StateOf(of, stored)
	if err != nil && d.conceals(access.CallerFrom(ctx)) {
		err = errors.New(d.concealer.reason(err.Error(), of))
	}
	if state != nil && isBrief(ctx) {
		state = shortenState(state)
	}
	return state, err
}

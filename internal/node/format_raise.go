package node

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// The pauses between attempts at the raise, each of which asks the database or all replicas. The first ones are short,
// because a new cluster only waits for its other log groups to open.
const (
	raisePauseFirst = 100 * time.Millisecond
	raisePauseMax   = 3 * time.Second
)

// raiser raises the data of a log group from msg.FormatServedMin to msg.FormatNewest. No turn waits for it: until then, the
// partitions write what the last release reads. It has nothing to do while these two formats are the same.
type raiser struct {
	config *Config
	isNew  bool        // the data had no records, so a raise is no news
	raised atomic.Bool // the host has msg.FormatNewest durably

	cancel  context.CancelFunc // nil unless awaitFormat was started
	waiting sync.WaitGroup
}

// rules returns the rules that the format of the data allows. It is safe for concurrent use.
func (r *raiser) rules() msg.Rules {
	if r.raised.Load() {
		return msg.RulesNewest
	}
	return msg.RulesServedMin
}

// open raises the format before the first turn, unless asking other members could delay a takeover.
func (r *raiser) open(ctx context.Context, isNew bool) {
	c := r.config
	r.isNew = isNew

	// The last owner may have raised the format, and a run must not return to older rules.
	r.raised.Store(host.ReaderOf(c.Host) >= msg.FormatNewest)
	if c.KeepFormat && r.raised.Load() {
		c.Logger.Warn("--keep-format has no effect: the data has the newest format",
			"format", msg.FormatNewest, "opens_from", firstReleases[msg.FormatNewest])
	}

	if r.wantsRaise() && (isNew || !c.Shared) {
		_ = r.raise(ctx) // awaitFormat tries again, and reports
	}
}

func (r *raiser) wantsRaise() bool { return !r.config.KeepFormat && !r.raised.Load() }

// start repeats the raise in the background, if it is still to be done, and calls raised after it.
func (r *raiser) start(raised func()) {
	if !r.wantsRaise() {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	r.cancel = cancel
	r.waiting.Go(func() {
		r.awaitFormat(ctx)
		if r.raised.Load() {
			raised()
		}
	})
}

// awaitFormat repeats the raise until it succeeds or ctx ends.
func (r *raiser) awaitFormat(ctx context.Context) {
	isLogged := false
	for pause := raisePauseFirst; ; pause = min(2*pause, raisePauseMax) {
		err := r.raise(ctx)
		if err == nil || ctx.Err() != nil {
			return
		}

		isFinal := errors.Is(err, host.ErrIncompatible)
		if !isLogged && (isFinal || pause == raisePauseMax) {
			isLogged = true
			r.config.Logger.Info("the data keeps its format for now, and work follows the rules of an older release",
				"format", host.ReaderOf(r.config.Host), "reason", err)
		}
		if isFinal || !retry.Sleep(ctx, pause) {
			return
		}
	}
}

func (r *raiser) raise(ctx context.Context) error {
	c := r.config
	before := host.ReaderOf(c.Host)
	if err := host.Raise(ctx, c.Host, msg.FormatNewest); err != nil {
		return err
	}
	r.raised.Store(true)
	if !r.isNew {
		c.logRaise(before)
	}
	return nil
}

// stop ends the attempts.
func (r *raiser) stop() {
	if r.cancel != nil {
		r.cancel()
	}
	r.waiting.Wait()
}

// firstReleases has the oldest release that opens each format to which a node raises data.
var firstReleases = map[int]string{msg.FormatDefaults: "0.10.0"}

// logRaise reports that the data has left an earlier format, if it has.
func (c *Config) logRaise(before int) {
	if format := host.ReaderOf(c.Host); format > before {
		c.Logger.Info("the data has a newer format: older versions of Holdfast refuse it", "format", format, "opens_from", firstReleases[format])
	}
}

package viewsink

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
	"github.com/holdfast-io/holdfast/internal/program/broker"
)

// This file has the activity, which runs until the state of its sink must change.

const (
	// The pause between two rounds over the partitions lets changes gather. It doubles while there are none.
	pauseMin = 100 * time.Millisecond
	pauseMax = time.Second
	// failuresMax is the number of failures in a row that make a problem. Fewer come from a restart or a broken connection.
	failuresMax = 4
	// probeRounds is the number of rounds after which the position of one idle partition is compared, to notice a target that was set back.
	probeRounds = 10
	// problemBytesMax bounds the text of a problem.
	problemBytesMax = 500
)

// flow is an attempt of the activity.
type flow struct {
	Config
	state
	feed    view.Feed // without its sets
	target  Target
	written []msg.Index // by partition: the Feed.Open of the last set that the target has; 0: none is known
	moved   bool        // the round has written a set
	copied  bool        // the attempt has written all rows of a partition
	rounds  int
	doubts  bool // the target has failed, as it does when it is set back, so the next round compares all positions

	refusals map[msg.Partition]refusal // as they are now; state has those that the sink knows
	reading  *msg.Request              // for a row of the set that is being written, or nil

	omissions []omission // as they are now
	letters   []string   // see result

	beginsHashes bool // see result.Hashes
}

// Perform implements program.Program. The sink repeats a failed activity, so that it can show the problem.
func (p *Program) Perform(ctx context.Context, t *msg.TaskRun, _ func(msg.Payload)) *msg.TaskOutcome {
	o := &msg.TaskOutcome{Target: t.Target, Name: t.Task.Name(), Attempt: t.Task.Attempt}
	f := &flow{Config: p.config}
	if err := json.Unmarshal(t.Task.Input.Body, &f.state); err != nil {
		o.Fault = err.Error()
		return o
	}

	sink, of, _ := strings.Cut(t.Target.Key, "/")
	f.feed = view.Feed{Name: t.Target.Key, View: of, ID: strconv.FormatInt(f.Incarnation, 10)}
	f.refusals = map[msg.Partition]refusal{}
	f.omissions = slices.Clone(f.Omitted)
	for _, r := range f.Refused {
		f.refusals[r.Partition] = r
	}

	next, err := f.run(ctx, Claim{sink, of, f.Incarnation})
	if ctx.Err() != nil { // the server stops, or the task is not needed
		o.Err = msg.Errorf(msg.CodeUnavailable, "the sink was interrupted")
		o.Retryable = true
		return o
	}

	r := result{Serial: f.Serial, Phase: next, Lost: errors.Is(err, ErrLost), Denied: errors.Is(err, broker.ErrNoTransactions), Refused: f.refused()}
	r.Omitted, r.Letters = f.omissions, f.letters
	r.Hashes = f.beginsHashes
	if err != nil {
		r.Problem = strings.ToValidUTF8(msg.Shortened(fmt.Sprintf("write to %s: %v", f.To, err), problemBytesMax), "?")
	}
	if ahead, ok := errors.AsType[*AheadError](err); ok {
		r.Ahead, r.Problem = ahead.By.Incarnation, ahead.Error()
	}
	o.Output.Body = jsonOf(&r)
	return o
}

// run does the work of a phase, and returns the next one.
func (f *flow) run(ctx context.Context, c Claim) (phase, error) {
	switch {
	case f.predates(f.Restored): // the task is from a backup, and the turn that gets its result halts the sink
		return f.Phase, nil
	case f.Phase == phaseClose:
		return phaseLinger, f.close(ctx)
	case f.Phase == phaseLinger:
		return phaseGone, f.close(ctx)
	}

	switch name, rest, _ := strings.Cut(f.To, "/"); {
	case f.Databases[name] != nil:
		f.target = f.Databases[name](rest, c)
	case f.Brokers[name] != nil:
		conn := f.Brokers[name]
		if conn.Traits().Transactions && !f.Fenced && !f.Warned {
			return "", fmt.Errorf("%w to a sink that release 0.3.0 has stored", broker.ErrNoTransactions)
		}
		f.target = events{c, &brokerTopic{Claim: c, conn: conn, name: rest, fenced: conn.Traits().Transactions && f.Fenced, isNew: f.Phase == phaseCopy,
			hashes: f.Hashes, confirm: f.confirm}}
	case name == "topic":
		f.target = events{c, ownTopic{f.Door, rest}}
	default:
		return "", fmt.Errorf("the server has no broker %q: start it with --broker %[1]s=URL", name)
	}
	defer f.target.Close()

	if f.Phase == phaseOpen {
		f.beginsHashes = f.awaitsHashes()
		return phaseCopy, f.retry(ctx, f.open)
	}
	if err := f.follow(ctx); err != nil || len(f.refusals) > 0 {
		return f.Phase, err
	}
	return phaseFollow, nil
}

// awaitsHashes reports whether the ids lack a hash only because no attempt has begun with it. A broker drops a repeat only
// if it has the same ids, so they change when all feeds have advanced past the written sets, or nothing is written yet.
func (f *flow) awaitsHashes() bool { return !f.Hashes }

// retry repeats work that fails for a short time.
func (f *flow) retry(ctx context.Context, work func(context.Context) error) error {
	for failures := 1; ; failures++ {
		err := work(ctx)
		if err == nil || isFinal(err) || failures == failuresMax || f.Sleep(ctx, pauseMin<<(failures-1)) != nil {
			return err
		}
	}
}

// isFinal reports whether an error changes the incarnation, or needs an operator.
func isFinal(err error) bool {
	_, ahead := errors.AsType[*AheadError](err)
	return ahead || errors.Is(err, ErrLost) || errors.Is(err, ErrUnfit) || errors.Is(err, broker.ErrNoTransactions)
}

// fault is the error of a partition, which does not hold up the others.
type fault struct{ refusal *msg.Error }

// Error implements error.
func (f fault) Error() string { return f.refusal.Message }

func faultOf(refusal *msg.Error) error {
	if refusal == nil {
		return nil
	}
	return fault{refusal}
}

func (f *flow) close(ctx context.Context) error {
	_, err := f.Door.controlAll(ctx, view.Control{Action: view.ActionClose, Feed: view.Feed{Name: f.feed.Name}})
	if err != nil && err.Code == msg.CodeConflict { // the data is not converted, so it has no feeds
		return nil
	}
	return faultOf(err)
}

func (f *flow) open(ctx context.Context) error {
	source, err := f.Door.Source(ctx, f.feed.View)
	if err != nil {
		return fault{err}
	}
	if err := f.target.Begin(ctx, source); err != nil {
		return err
	}
	_, err = f.Door.controlAll(ctx, view.Control{Action: view.ActionOpen, Feed: f.feed})
	return faultOf(err)
}

// follow writes the sets of all partitions. It returns nil if the phase or the problem has ended, other rows are refused,
// or the ids get a hash.
func (f *flow) follow(ctx context.Context) error {
	for pause := pauseMin; ; pause = min(2*pause, pauseMax) {
		f.moved = false
		f.rounds++
		err := f.retry(ctx, f.round)
		if err == nil && f.mayComplete() {
			err = f.retry(ctx, f.complete)
		}

		switch {
		case err != nil:
			return err
		case f.Phase == phaseCopy && len(f.refusals) == 0:
			return nil
		case f.Problem != "" || !slices.Equal(f.refused(), f.Refused) || !slices.EqualFunc(f.omissions, f.Omitted, omission.is):
			return f.retry(ctx, f.advanceAll)
		case len(f.refusals) == 0 && f.awaitsHashes():
			f.beginsHashes = true
			return f.retry(ctx, f.advanceAll)
		case f.moved:
			pause = pauseMin
		}
		if err := f.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// round writes one set of each partition that has one.
func (f *flow) round(ctx context.Context) (first error) {
	if f.written == nil {
		source, err := f.Door.Source(ctx, f.feed.View)
		if err != nil {
			return fault{err}
		}
		f.written = make([]msg.Index, source.Partitions)
	}

	for p := range f.written {
		// A table may have been set back. Compare the position of one partition now and
		// then, and of all after an error of the target.
		isProbed := f.doubts || (f.rounds%probeRounds == 0 && f.rounds/probeRounds%len(f.written) == p)
		err := f.step(ctx, msg.Partition(p), isProbed)

		// The fault of one partition does not hold up the others. Any other error ends the round.
		if err != nil && !errors.As(err, new(fault)) {
			f.doubts = true
			return err
		}
		first = cmp.Or(first, err)
	}
	f.doubts = false
	return first
}

// step writes the next set of a partition, if there is one. A probe writes the empty set of an idle feed again, so that
// a table compares its position.
func (f *flow) step(ctx context.Context, p msg.Partition, isProbed bool) error {
	feed, err := f.advance(ctx, p)
	isIdle := feed.Open == f.written[p]
	if err != nil || (isIdle && !isProbed) {
		return err
	}

	err = f.write(ctx, p, feed)
	if ahead, ok := errors.AsType[*AheadError](err); ok && ahead.By.Incarnation == f.Incarnation {
		if now, again := f.advance(ctx, p); again != nil || now.Open != feed.Open { // the attempt of a former owner was quicker
			err = cmp.Or(again, faultOf(msg.Errorf(msg.CodeConflict, "another attempt has moved the feed")))
		}
	}

	switch {
	case errors.Is(err, errWaits):
		return nil
	case isIdle && errors.As(err, new(fault)): // no row waits
		return nil
	case isIdle || err != nil:
		return err
	}

	f.written[p] = feed.Open
	f.moved = true
	if feed.Sealed == 0 {
		// This set was the view itself. Advance at once, or the next attempt would send all rows to a topic again.
		f.copied = true
		_, err = f.advance(ctx, p)
	}
	return err
}

// advanceAll moves the feeds past the written sets, which the next attempt would send to a topic again.
func (f *flow) advanceAll(ctx context.Context) error {
	for p := range f.written {
		if _, err := f.advance(ctx, msg.Partition(p)); err != nil {
			return err
		}
	}
	return nil
}

// confirm returns an error unless the set that is being written is still the sealed one.
func (f *flow) confirm(ctx context.Context) error {
	if f.reading == nil {
		return nil
	}
	return faultOf(f.Door.do(ctx, new(*f.reading)).Err)
}

// advance moves the feed of a partition past the set that is written, and returns it.
func (f *flow) advance(ctx context.Context, p msg.Partition) (view.Feed, error) {
	c := view.Control{Action: view.ActionAdvance, Feed: f.feed}
	c.Feed.Open = f.written[p]
	status, err := control[view.Status](ctx, f.Door, c.Request(p))
	switch {
	case err != nil:
		return view.Feed{}, fault{err}
	case len(status.Feeds) == 0 || status.Feeds[0].ID != f.feed.ID:
		return view.Feed{}, fmt.Errorf("%w, because partition %d has no feed", ErrLost, p)
	}
	f.forgetPassed(p, status.Feeds[0])
	return status.Feeds[0], nil
}

// write gives a sealed set to the target.
func (f *flow) write(ctx context.Context, p msg.Partition, feed view.Feed) error {
	after, err := f.resume(ctx, p, feed)
	if err != nil {
		return err
	}
	f.reading = (&view.Query{View: feed.View, Span: view.All, Limit: 1, Feed: feed.Name, Open: feed.Open}).Request(p)
	defer func() { f.reading = nil }()
	for after != End {
		w, err := f.read(ctx, p, feed, after)
		if err != nil {
			return err
		}
		if after, err = f.writeWindow(ctx, w); err != nil {
			return err
		}
	}
	if f.isUnstored(p) { // after a crash, only this set would show that an omission has ended
		f.refusals[p] = refusal{Partition: p, Open: feed.Open, After: End, Skip: true}
		return errWaits
	}
	delete(f.refusals, p)
	return nil
}

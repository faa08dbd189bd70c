package survey

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

const (
	// A census of more than censusFreshMax instances is used again for censusAge per instance:
	// 1 s for 100,000. Taking it needs about 1 µs for each in memory, so any number of callers together
	// use about a tenth of a processor.
	censusFreshMax = 10_000
	censusAge      = 10 * time.Microsecond
	// censusRest keeps that share for rows on disk: a census is also used for so many times its duration.
	censusRest = 10
	// A census of more than censusShortMax instances, a few seconds on disk, is long: it goes on without its caller.
	censusShortMax = 1_000_000
)

// census has the tallies of everything. It must not be modified.
type census struct {
	msg.Findings
	omitted     int
	asOf, until time.Time // it may be used again before until
	coverage    answer.Coverage
	note        answer.Census
	unknown     []answer.Trouble                  // see unknownNames
	invocations *atomic.Pointer[namedInvocations] // set by the first overview
}

// lastCensus keeps a census, and the searches beside it, for later callers.
type lastCensus struct {
	slot    chan *census // has the last one, or nil; empty while one is taken
	stale   atomic.Bool  // an action has ended since the last census began
	interim atomic.Pointer[interim]

	schedules      search[haltedSchedules]
	requests       search[answer.UnreceivedRequests]
	remoteOutboxes search[OldestRequest]
}

// interim is the answer to prompt Readers while a long census is taken.
type interim struct {
	long     chan struct{} // is closed when census is set
	census   *census       // the last one, or the beginning of the first
	examined atomic.Int64
}

func newLastCensus() *lastCensus {
	last := &lastCensus{slot: make(chan *census, 1)}
	last.slot <- nil
	last.interim.Store(&interim{long: make(chan struct{})})
	return last
}

// Prompt returns a Reader that does not wait for a long census. Its answers then have an answer.Census.
func (r *Reader) Prompt() *Reader {
	prompt := *r
	prompt.prompt = true
	return &prompt
}

// takeCensus returns a new census, or a recent one of a large deployment.
func (r *Reader) takeCensus(ctx context.Context) (*census, *msg.Error) {
	type result struct {
		census *census
		err    *msg.Error
	}

	// The loop runs at most twice: it waits for the slot, and then for the census that it has started.
	for slot, taken := r.census.slot, make(chan result, 1); ; {
		i, long := r.census.interim.Load(), chan struct{}(nil)
		if r.prompt {
			long = i.long
		}
		select {
		case last := <-slot:
			if !r.census.stale.Swap(false) && r.mayUse(last) {
				slot <- last
				return last, nil
			}

			// This caller now owns the slot, which replaceCensus fills again.
			slot = nil
			go func() {
				c, err := r.replaceCensus(ctx, last)
				taken <- result{c, err}
			}()
		case t := <-taken:
			return t.census, t.err
		case <-long:
			// The census is a long one, and this reader wants a prompt answer. It gets the interim result.
			c := *i.census
			c.note.Counted = int(i.examined.Load())
			return &c, nil
		case <-ctx.Done():
			// A short census ends with ctx. Wait for it, because its error has the reason.
			if slot == nil {
				select {
				case t := <-taken:
					return t.census, t.err
				case <-i.long:
				}
			}
			if n := i.examined.Load(); n > censusShortMax || slot == nil {
				return nil, msg.Errorf(msg.CodeCancelled, "the count is not finished: it has reached %d and goes on, so ask again later", n)
			}
			return nil, msg.Errorf(msg.CodeCancelled, "the caller stopped waiting")
		}
	}
}

func (r *Reader) mayUse(c *census) bool {
	return c != nil && c.Examined > censusFreshMax && r.config.Now().Before(c.until) && (r.prompt || c.note.Problem == "") &&
		slices.Equal(c.coverage.Unavailable, r.Coverage().Unavailable)
}

// replaceCensus takes a census, and fills the slot. A long one does not end with ctx, but at the latest with the Door.
func (r *Reader) replaceCensus(ctx context.Context, last *census) (*census, *msg.Error) {
	detached, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	detach := context.AfterFunc(ctx, cancel)
	defer detach()

	// The caller's view of the outage ends with its read, which the census may outlast.
	if r.outage != nil {
		var stop func()
		r, stop = r.Partial(r.outage.status)
		defer stop()
	}

	i, began := r.census.interim.Load(), r.config.Now()
	i.examined.Store(0)
	sum, err := r.gatherWith(detached, msg.Survey{Subject: msg.SubjectOverview, FromIndex: true}, func(sum *scan.Sum) {
		i.examined.Store(int64(sum.Examined))
		usable := last != nil && !last.note.Incomplete && slices.Equal(last.coverage.Unavailable, r.Coverage().Unavailable)
		isLong := sum.Examined > censusShortMax || (usable && last.Examined > censusShortMax)
		if i.census != nil || !isLong {
			return
		}

		// The census has turned out to be long. Publish an interim result, and go on even if the caller leaves.
		i.census = last
		if !usable {
			i.census = r.newCensus(sum, began)
			i.census.note.Incomplete = true
		}
		detach()
		close(i.long)
	})

	c := r.newCensus(sum, began)
	switch {
	case err == nil:
		c.unknown = r.unknownNames(detached, c)
		last = c
	case i.census != nil:
		// Keep the interim result with the problem, so that the next long census does not begin at once.
		failed := *i.census
		failed.until, failed.note.Problem = c.until, err.Message
		last = &failed
	}

	if i.census != nil {
		r.census.interim.Store(&interim{long: make(chan struct{})})
	}
	r.census.slot <- last
	return c, err
}

func (r *Reader) newCensus(sum *scan.Sum, began time.Time) *census {
	least := time.Duration(sum.Examined) * censusAge
	rest := min(max(censusRest*r.config.Now().Sub(began), least), censusRest*least) // a census may also wait for a node
	c := &census{Findings: sum.Findings, omitted: sum.Omitted, asOf: began, until: began.Add(rest), coverage: r.Coverage()}
	c.Tallies = slices.Clone(c.Tallies)
	c.invocations = new(atomic.Pointer[namedInvocations])
	return c
}

// described returns the description of a census that may be old or incomplete, or nil.
func (c *census) described() *answer.Census {
	if c.Examined <= censusShortMax && c.note == (answer.Census{}) {
		return nil
	}
	return new(c.note)
}

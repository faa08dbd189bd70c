//go:build integration

package endings

import (
	"encoding/json"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: the end of a pass loses no change and starves no query. The laws of package runs cover the strands of loops.

var (
	pages   = holdfast.NewLoop[int]("pages")
	skip    = holdfast.NewSignal[int](pages, "skip")
	current = holdfast.NewQuery[void, int](pages, "current")
)

func TestCleanupChangesTheStateOfALoop(t *testing.T) {
	type state struct {
		Cleaned int
		scratch bool
	}
	loop := holdfast.NewLoop[state]("loop")
	inSite(t, func(s *site) {
		s.serve(loop.Handle(func(ctx flow, now *state) (bool, error) {
			ctx.Cleanup(func(ctx flow) error {
				now.Cleaned += 10
				now.scratch = true
				return ctx.Sleep(time.Second)
			})
			now.Cleaned++
			return now.Cleaned > 1, nil
		}))
		if got, err := loop.Call(s.c, "1", state{}); got.Cleaned != 22 || err != nil {
			s.Errorf("got %v, %v; want 22", got, err)
		}
		s.wantLogged("state that is not stored", 1)
	})
}

// brittle cannot be encoded once it is set.
type brittle bool

func (b brittle) MarshalJSON() ([]byte, error) {
	if b {
		panic("broken")
	}
	return json.Marshal(false)
}

func TestLoopParksIfItsLastStateCannotBeStored(t *testing.T) {
	type state struct {
		Passes, Cleaned int
		Text            string
		Ratio           float64
		Broken          brittle
	}
	loop := holdfast.NewLoop[state]("loop")
	for name, test := range map[string]struct {
		change func(*state)
		parks  bool
	}{
		"it fits":          {func(now *state) { now.Text = strings.Repeat("x", 1<<20) }, false},
		"it is too large":  {func(now *state) { now.Text = strings.Repeat("x", 9<<20) }, true},
		"it has no JSON":   {func(now *state) { now.Ratio = math.NaN() }, true},
		"its method fails": {func(now *state) { now.Broken = true }, true},
	} {
		inSite(t, func(s *site) {
			var mended atomic.Bool
			s.serve(loop.Handle(func(ctx flow, now *state) (bool, error) {
				ctx.OnFailure(noting("refund", 0))
				ctx.Cleanup(func(ctx flow) error {
					if now.Cleaned++; !mended.Load() {
						test.change(now)
					}
					return noting("tidy", time.Second)(ctx)
				})
				now.Passes++
				return now.Passes == 2, nil
			}))
			s.must(errorOf(loop.Submit(s.c, "1", state{})))
			time.Sleep(time.Minute)
			status, err := loop.Status(s.c, "1")
			if s.must(err); strings.Contains(status.Parked, "store the state of the loop") != test.parks {
				s.Errorf("%s: got %+v, want it parked: %v", name, status, test.parks)
			}

			mended.Store(true)
			s.crash()
			if got, err := loop.Result(s.c, "1"); got.Passes != 2 || got.Cleaned != 2 || err != nil {
				s.Errorf("%s: got %d passes, %d cleanups and %v; want 2 of each", name, got.Passes, got.Cleaned, err)
			}
			s.wantEffects("tidy, tidy")
		})
	}
}

func TestReceiptAfterTailIsLoggedOnce(t *testing.T) {
	for after, want := range map[time.Duration]int{time.Second: 0, 90 * time.Second: 1} {
		inSite(t, func(s *site) {
			s.serve(order.Handle(func(ctx flow, _ void) (void, error) {
				holdfast.Go(ctx, func(ctx flow) (int, error) { return item.Receive(ctx).Await(ctx) })
				ctx.Cleanup(noting("tidy", time.Minute))
				if err := ctx.Sleep(time.Minute); err != nil {
					return void{}, err
				}
				return order.Tail(ctx, ctx.ID(), void{})
			}))
			for _, id := range []string{"1", "2"} {
				s.submit(order, id, after)
				s.must(item.Submit(s.c, id, 1))
			}
			time.Sleep(time.Second)
			s.wantLogged("after Tail", want)
		})
	}
}

// importPages starts a loop of two steps in each pass, and returns in the first step of the second pass.
func (s *site) importPages(answersFrom int, receives bool) {
	s.serve(pages.Handle(func(ctx flow, page *int) (bool, error) {
		*page++
		if *page >= answersFrom {
			current.Answer(ctx, func(void) (int, error) { return *page, nil })
		}
		if receives && skip.Receive(ctx).Ready(ctx) {
			*page += 10
		}
		return *page >= 30, s.steps(ctx, 2)
	}))
	s.must(errorOf(pages.Submit(s.c, "1", 0)))
	time.Sleep(2500 * time.Millisecond)
}

func TestLoopOfStepsAnswersAtTheEndOfAPass(t *testing.T) {
	for name, test := range map[string]struct {
		answersFrom, want int
		signals, receives bool
		delay             time.Duration
	}{
		"the present pass answers":        {want: 2},
		"a pass without Answer does not":  {answersFrom: 4, want: 4},
		"the query sees an early signal":  {signals: true, receives: true, want: 13},
		"an unreceived signal holds it":   {signals: true, want: 30},
		"a later signal does not hold it": {signals: true, delay: 100 * time.Millisecond, want: 2},
	} {
		inSite(t, func(s *site) {
			s.importPages(test.answersFrom, test.receives)
			if test.signals {
				s.must(skip.Submit(s.c, "1", 1, holdfast.After(test.delay)))
			}
			if got, err := current.Call(s.c, "1", void{}); got != test.want || err != nil {
				s.Errorf("%s: got %d, %v; want %d", name, got, err, test.want)
			}
			s.must(errorOf(pages.Result(s.c, "1")))
		})
	}
}

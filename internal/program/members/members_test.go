package members

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/rollout"
)

// answerTime is the time that a deployment takes for a question.
const answerTime = 100 * time.Millisecond

// deployment is a gate whose oldest member a test can replace. The member begins with release 0.4.0.
type deployment struct {
	Gate
	t                 *testing.T
	oldest, questions atomic.Int32
}

func withDeployment(t *testing.T, test func(*deployment)) {
	synctest.Test(t, func(t *testing.T) {
		d := &deployment{t: t}
		defer d.Close()
		d.oldest.Store(msg.ReaderAnnounced)
		d.Swap(d.answer)
		test(d)
	})
}

func (d *deployment) answer(_ context.Context, release int) error {
	d.questions.Add(1)
	time.Sleep(answerTime)
	if release > int(d.oldest.Load()) {
		return host.ErrOlderNode
	}
	return nil
}

func (d *deployment) want(got, want error, questions int32) {
	d.t.Helper()
	synctest.Wait()
	if asked := d.questions.Load(); !errors.Is(got, want) || asked != questions {
		d.t.Errorf("got %v after %d questions, want %v after %d", got, asked, want, questions)
	}
}

func TestSingleServerHasAllFeatures(t *testing.T) {
	for _, g := range []*Gate{nil, {}} {
		if err := errors.Join(g.Check(t.Context(), rollout.Receipts), g.Poll(rollout.HashedIDs)); err != nil {
			t.Error(err)
		}
	}
}

func TestCheckTrustsAnAnswerAsLongAsItsFeatureSays(t *testing.T) {
	withDeployment(t, func(d *deployment) {
		ctx := d.t.Context()
		d.want(d.Check(ctx, rollout.Erasure), nil, 1)
		d.oldest.Store(msg.ReaderRows)
		d.want(d.Check(ctx, rollout.Erasure), nil, 1)
		time.Sleep(rollout.Erasure.Trust)
		d.want(d.Check(ctx, rollout.Erasure), host.ErrOlderNode, 2)

		d.want(d.Check(ctx, rollout.Receipts), host.ErrOlderNode, 3)
		d.oldest.Store(msg.ReaderFacts)
		d.want(d.Check(ctx, rollout.Receipts), nil, 4)
		d.Close()
		d.want(d.Check(ctx, rollout.Receipts), errClosed, 4)
	})
}

func TestCallersShareAQuestionThatOutlivesTheFirst(t *testing.T) {
	withDeployment(t, func(d *deployment) {
		brief, cancel := context.WithTimeout(d.t.Context(), answerTime/2)
		defer cancel()
		if e := d.Admit(brief, rollout.Receipts); e == nil || e.Code != msg.CodeUnavailable {
			d.t.Errorf("got %v before the answer, want unavailable", e)
		}
		var callers sync.WaitGroup
		for range 3 {
			callers.Go(func() {
				if e := d.Admit(d.t.Context(), rollout.Receipts); e == nil || e.Code != msg.CodeConflict {
					d.t.Errorf("got %v, want a conflict", e)
				}
			})
		}
		callers.Wait()
		if got := d.questions.Load(); got != 1 {
			d.t.Errorf("got %d questions, want 1", got)
		}
	})
}

func TestPollAsksInTheBackgroundUntilTheLastUpgrade(t *testing.T) {
	withDeployment(t, func(d *deployment) {
		d.want(d.Poll(rollout.HashedIDs), ErrPending, 1)
		d.want(d.Poll(rollout.HashedIDs), ErrPending, 1)
		time.Sleep(2 * answerTime)
		d.want(d.Poll(rollout.HashedIDs), host.ErrOlderNode, 1)

		d.oldest.Store(msg.ReaderFacts)
		time.Sleep(rollout.HashedIDs.Trust)
		d.want(d.Poll(rollout.HashedIDs), host.ErrOlderNode, 2)
		time.Sleep(time.Hour)
		d.want(d.Poll(rollout.HashedIDs), nil, 2)

		d.Swap(d.answer)
		d.want(d.Poll(rollout.HashedIDs), ErrPending, 3)
	})
}

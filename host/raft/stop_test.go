package raft

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: no wait for a commit keeps a leader from stopping.

// leadWithoutCommits starts a leader that can commit nothing until resume is called. One follower is down, and the
// other has to copy the data first. The latter answers heartbeats, so the leader never steps down.
func (r *rig) leadWithoutCommits() (resume func()) {
	r.start(1, 2, 3)
	late := r.lead()%3 + 1
	r.append(1)
	r.settle()
	r.must(r.host.CheckRaise(r.Context(), msg.FormatRows)) // The leader remembers the answers.
	r.kill(late)
	r.append(40)
	time.Sleep(10 * time.Second) // The messages that wait for the follower expire.
	r.start(late)
	follower := r.replicas[late]
	follower.takeCopy(r.Context())
	r.await("a follower that lacks frames", follower.behind.Load)
	r.kill(late%3 + 1)
	return sync.OnceFunc(follower.releaseCopy)
}

func TestWaitsForACommitEndWithTheirContext(t *testing.T) {
	for name, wait := range map[string]func(context.Context, *Host) error{
		"acquire": func(ctx context.Context, h *Host) error { _, _, err := h.Log().Acquire(ctx); return err },
		"raise":   func(ctx context.Context, h *Host) error { return host.Raise(ctx, h, msg.FormatRows) },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(r *rig) {
				resume := r.leadWithoutCommits()
				defer time.AfterFunc(time.Minute, resume).Stop()
				for range 2 { // The second wait is behind the entry of the first.
					began := time.Now()
					ctx, cancel := context.WithTimeout(r.Context(), 100*time.Millisecond)
					err := wait(ctx, r.host)
					cancel()
					if !errors.Is(err, context.DeadlineExceeded) {
						r.Fatalf("got %v after %v, want the error of the context", err, time.Since(began))
					}
				}
				resume()
				r.must(r.host.Close())
				r.lead() // The abandoned entries must not harm the next writer.
				r.append(1)
				r.settle()
			})
		})
	}
}

func TestInterruptEndsAnAppendThatCannotCommit(t *testing.T) {
	simulate(t, func(r *rig) {
		resume := r.leadWithoutCommits()
		defer time.AfterFunc(time.Minute, resume).Stop()
		time.AfterFunc(30*time.Second, r.host.Interrupt)
		f := r.next(msg.Epoch(r.host.epoch.Load()))
		if err := r.host.Log().Append(f); !errors.Is(err, host.ErrFenced) {
			r.Fatalf("got %v, want host.ErrFenced", err)
		}
		r.must(r.host.Close())
		resume()
		r.last = *f // The replica still leads, so it commits the frame.
		r.lead()
		r.append(1)
		r.settle()
	})
}

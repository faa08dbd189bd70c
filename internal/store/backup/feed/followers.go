package feed

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file lets a server that stops wait for the backups that are copying from it
// (docs/design/backups.md#backups-at-a-shutdown).

const (
	// silenceMax is the time without a request after which a target counts as gone. A follower asks ten times a
	// second, and an archive twice, between its writes.
	silenceMax = 3 * time.Second
	// awaitEvery is the time between two looks at the targets.
	awaitEvery = 10 * time.Millisecond
)

// follower is a target that polls.
type follower struct {
	last     msg.FrameNumber // in the target
	complete bool            // the target can be restored
	heard    time.Time
	reads    int // in progress
}

// noteFollower notes a report that has succeeded. A single backup registers again when it is done.
func (f *Feed) noteFollower(r Report, register bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if (register && r.Until != 0) || f.registry.find(r.Target) < 0 {
		delete(f.followers, r.Target)
		return
	}

	if f.followers[r.Target] == nil {
		f.followers[r.Target] = new(follower)
	}
	one := f.followers[r.Target]
	one.last = r.Last
	one.complete = r.Until != 0
	one.heard = time.Now()
}

// BeginRead notes that a target reads, during which it does not poll. The caller calls end afterwards.
func (f *Feed) BeginRead(target string) (end func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	one := f.followers[target]
	if one == nil {
		return func() {}
	}
	one.reads++
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		one.reads--
		one.heard = time.Now()
	}
}

// AwaitFollowers waits until each target that is copying has stored the whole log or has gone silent, or until ctx
// ends. Nothing may append meanwhile. It returns the targets that it has waited for in vain.
func (f *Feed) AwaitFollowers(ctx context.Context) []string {
	awaited, _ := f.behind()
	for {
		connected, silent := f.behind()
		if len(connected) == 0 || ctx.Err() != nil {
			silent = slices.DeleteFunc(silent, func(target string) bool { return !slices.Contains(awaited, target) })
			return append(connected, silent...)
		}
		select {
		case <-ctx.Done():
		case <-time.After(awaitEvery):
		}
	}
}

// behind returns the followers that lack something.
func (f *Feed) behind() (connected, silent []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, t := range f.registry.Targets {
		switch one := f.followers[t.ID]; {
		case one == nil || (one.complete && one.last >= f.now().Frame):
		case one.reads > 0 || time.Since(one.heard) < silenceMax:
			connected = append(connected, t.ID)
		default:
			silent = append(silent, t.ID)
		}
	}
	return connected, silent
}

//go:build integration

package runs

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// hasAny reports whether the case has one of some features.
func (t *trial) hasAny(features ...string) bool {
	return slices.ContainsFunc(t.root.Features(), func(feature string) bool { return slices.Contains(features, feature) })
}

// judgeMail requires one fate for each starting signal. Only a run that fails, is stopped or does not look leaves dead letters.
func judgeMail(t *trial) error {
	mayBury := t.hasAny("fails", "cancel", "terminate", "deaf", "unsought")
	fates := map[string][]event{}
	for _, r := range slices.Concat(t.all(received), t.all(buried)) {
		fates[r.Key] = append(fates[r.Key], r.event)
	}

	senders := map[string]string{}
	for _, r := range t.all(sent) {
		senders[r.Key] = r.fields["sender"]
		if got := fates[r.Key]; len(got) != 1 || (got[0] == buried && !mayBury) {
			return fmt.Errorf("signal %s was confirmed at %v, and has the fates %q", r.Key, r.at, got)
		}
	}

	last := map[string]string{}
	for _, r := range t.all(received) {
		sender := senders[r.Key]
		if r.Key < last[sender] {
			return fmt.Errorf("signal %s of the sender %q follows %s", r.Key, sender, last[sender])
		}
		last[sender] = r.Key
	}
	return nil
}

// judgeIdleness finds runs and passes that no signal has needed, and thereby endless ones.
func judgeIdleness(t *trial) error {
	if t.status == "running" {
		return errors.New("the run is still open")
	}
	most := len(t.all(sent))
	if t.root.Has("again") { // the code adds a pass after each that had work
		most *= 2
	}
	for _, n := range t.root.Body {
		if n.Op == "cancel" || n.Op == "terminate" { // it may overtake the signal of its run
			most++
		}
	}
	if passes := len(t.all(passBegan)); passes > most {
		return fmt.Errorf("got %d passes, want at most %d", passes, most)
	}
	if idle := t.all(idled); len(idle) > 0 && !t.hasAny("cancel", "unsought") {
		return fmt.Errorf("the pass of %v has found no signal", idle[0].at)
	}
	return nil
}

// judgeApprovals finds a plain signal that has outlived the pass to which it was sent. The first run also gets early ones.
func judgeApprovals(t *trial) error {
	if t.root.Has("again") {
		return nil
	}
	for _, got := range t.all(approved) {
		want, _ := t.first(operated, got.Key)
		if got.at != t.all(passBegan)[0].at && got.at > want.at+time.Second {
			return fmt.Errorf("%s was confirmed at %v, and has reached the pass of %v", got.Key, want.at, got.at)
		}
	}
	return nil
}

package check

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/inventory"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// This file replays the ended runs of the last hour. A short workflow seldom has an open run during a check, but it
// may well have one during the rollout (docs/design/changing-workflows.md#the-deployment-check).

const (
	// recentPeriod is the age of the oldest run that is replayed. An older one may be of code that is long gone.
	recentPeriod = time.Hour
	// recentBytesMax bounds the journals of a workflow that a server has to read and send.
	recentBytesMax = 16 << 20
	// wantedBytesMax bounds the runs in one cursor. It is part of a URL, of which proxies accept about 8 KiB.
	wantedBytesMax = 4 << 10
	// wantedBytes is the size of a run in a cursor, without its name.
	wantedBytes = 16
)

// sample has the runs of one workflow that are chosen for a replay.
type sample struct {
	unread  []inventory.Recent // the newest first
	room    int                // bytes of further journals
	isFull  bool               // a journal has found no room, so no other is read
	hasMore bool               // the period has more runs than were chosen
}

// chooseRecent finds the newest runs of each workflow in all partitions.
func (c *Check) chooseRecent() error {
	if c.openOnly {
		return nil
	}

	since := max(c.now.Add(-recentPeriod), 0)
	for n, p := range c.readers {
		if !p.hasRecent {
			c.warnOfOldServer()
			continue
		}
		for next := (&inventory.Cursor{Part: inventory.PartRecent, Since: since}); next != nil; {
			page, err := p.read(*next)
			if err != nil {
				return err
			}
			c.offer(page.Recent, n)
			next = page.Next
		}
	}

	for _, s := range c.samples {
		s.hasMore = len(s.unread) > inventory.RecentRunsMax
		s.unread = s.unread[:min(len(s.unread), inventory.RecentRunsMax)]
	}
	return nil
}

// offer adds some runs of a partition to the samples, which keep only the newest.
func (c *Check) offer(runs []inventory.Recent, partition int) {
	grown := map[*sample]bool{}
	for _, run := range runs {
		if !c.replaysEnded(run.Ref.Kind) {
			continue
		}
		s := c.samples[run.Ref.Kind]
		if s == nil {
			s = &sample{room: recentBytesMax}
			c.samples[run.Ref.Kind] = s
		}
		run.Partition = partition
		s.unread = append(s.unread, run)
		grown[s] = true
	}
	for s := range grown {
		s.unread = inventory.Newest(s.unread)
	}
}

// replaysEnded reports whether the program has the function of a workflow. To remove one is a deliberate act, so its
// ended runs are no problem.
func (c *Check) replaysEnded(name string) bool {
	kind := c.kinds[name]
	return kind != nil && kind.Form == msg.FormWorkflow && kind.Edition != 0 && kind.Remote == nil
}

func (c *Check) warnOfOldServer() {
	if slices.ContainsFunc(slices.Collect(maps.Keys(c.kinds)), c.replaysEnded) {
		c.add(msg.Ref{}, Finding{Warning: true, Ended: true,
			Problem: "the server is too old to list the ended runs of the last hour; to replay them, check a copy of the data with --data"})
	}
}

// checkRecent reads and replays the chosen runs of a partition that its other pages have not had.
func (c *Check) checkRecent(ctx context.Context, partition int) error {
	for {
		wanted := c.wantedOf(partition)
		if len(wanted) == 0 {
			return nil
		}
		page, err := c.readers[partition].read(inventory.Cursor{Part: inventory.PartJournal, Runs: wanted})
		if err != nil {
			return err
		}

		c.forgetAllBut(msg.Ref{})
		for n := range page.Ended {
			c.replayIfChosen(ctx, &page.Ended[n])
		}

		// The first run counts as answered in any case, so that the loop ends.
		answered := len(wanted)
		if page.Next != nil {
			answered = max(answered-len(page.Next.Runs), 1)
		}
		for _, w := range wanted[:answered] {
			s := c.samples[w.Ref.Kind]
			s.take(w.Ref)
			s.isFull = s.isFull || slices.Contains(page.TooLarge, w.Ref.Kind)
		}
	}
}

// wantedOf returns the next unread runs of a partition, as many as a cursor can have.
func (c *Check) wantedOf(partition int) (wanted []inventory.Wanted) {
	bytes := 0
	for _, name := range slices.Sorted(maps.Keys(c.samples)) {
		s := c.samples[name]
		for _, run := range s.unread {
			if s.isFull || run.Partition != partition {
				continue
			}
			bytes += wantedBytes + len(name) + len(run.Ref.Key)
			if bytes > wantedBytesMax && len(wanted) > 0 {
				return wanted
			}
			wanted = append(wanted, inventory.Wanted{Ref: run.Ref, BytesMax: s.room})
		}
	}
	return wanted
}

// take removes a run from the unread ones, and reports whether it was among them. The sample may be nil.
func (s *sample) take(ref msg.Ref) bool {
	if s == nil {
		return false
	}
	before := len(s.unread)
	s.unread = slices.DeleteFunc(s.unread, func(run inventory.Recent) bool { return run.Ref == ref })
	return len(s.unread) < before
}

// replayIfChosen replays an ended run up to its last wait, if it is in the sample of its workflow.
func (c *Check) replayIfChosen(ctx context.Context, run *inventory.Instance) {
	s := c.samples[run.Ref.Kind]
	if !s.take(run.Ref) || s.isFull {
		return
	}

	whole := &inventory.Reader{Instance: run}
	whole.Items(msg.JournalField, func(_ int, entry []byte) bool {
		s.room -= len(entry)
		return true
	})
	if s.room < 0 {
		s.isFull = true
		return
	}

	w, journal := workflow.AtLastWait(run.Workflow, whole)
	if w == nil {
		return
	}
	edition := w.Edition(journal)
	if edition != 0 && !slices.Contains(c.values.Editions(run.Ref.Kind), edition) {
		return
	}

	// An earlier edition may keep its mistakes, because no new run takes it.
	if edition == c.kinds[run.Ref.Kind].Edition {
		ctx = workflow.AsNewRun(ctx)
	}

	// No code will read the values of this run again. So a loss is no problem, unless it would park a run.
	c.endedRuns++
	c.values.AsDeployed(func(log *msg.FieldLog) {
		o := workflow.Replay(ctx, withFieldLog{c.program, log}, run.Ref, w, journal)
		if o.Passing { // the outage of a codec shows nothing about the code
			c.add(run.Ref, Finding{Ended: true, Problem: "the run has ended, and could not be replayed: " + o.Fault + "; check again, or pass --open-only"})
			return
		}
		for _, f := range findingsOf(o) {
			c.add(run.Ref, f.asEnded())
		}
	})
}

// withFieldLog is a program whose turns have a field log.
type withFieldLog struct {
	program.Program
	log *msg.FieldLog
}

// Turn implements program.Program.
func (p withFieldLog) Turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	t.FieldLog = p.log
	return p.Program.Turn(ctx, t)
}

// asEnded returns the finding of a replay for a run that has ended. Such a run is not parked, so the advice
// of a mismatch to roll back or to accept it does not apply.
func (f Finding) asEnded() Finding {
	f.Ended = true
	f.Acceptable = false
	if reason, isMistake := strings.CutPrefix(f.Problem, mistakeWords); isMistake {
		f.Problem = "the run has ended, but has made a mistake that would park an open run like it, " + reason
		return f
	}

	if difference, isMismatch := workflow.CutAdvice(f.Problem); isMismatch {
		advice := "make the change in a new edition, or behind Patch"
		if f.Field != "" {
			advice = "name the field in Varies, or " + advice
		}
		f.Problem = difference + "; " + advice
	}
	f.Problem = "the run has ended, but a run like it would be parked: " + f.Problem + "; --open-only leaves ended runs out"
	return f
}

// warnOfUnreplayed names the workflows whose runs of the last hour have exceeded a limit.
func (c *Check) warnOfUnreplayed() {
	for _, name := range slices.Sorted(maps.Keys(c.samples)) {
		var limit string
		switch s := c.samples[name]; {
		case s.isFull:
			limit = fmt.Sprintf("%d MiB of journals", recentBytesMax>>20)
		case s.hasMore:
			limit = fmt.Sprintf("the newest %d", inventory.RecentRunsMax)
		default:
			continue
		}
		c.add(msg.Ref{}, Finding{Warning: true, Ended: true, Workflow: name,
			Problem: fmt.Sprintf("the ended runs of workflow %s in the last hour, beyond %s", name, limit)})
	}
}

package repartition

import (
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/engine/limits"
	"github.com/holdfast-io/holdfast/internal/engine/lock"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// Config describes the new deployment.
type Config struct {
	Partitions int
	Groups     int        // log groups, at least 1
	Kinds      []msg.Kind // of the program; other kinds keep their affinity

	// Rows opens the stores to which Run writes the partitions, after it has found no data in the way.
	Rows func() (*Target, error)

	// Progress is called with the number of old partitions that a phase has done. It may be nil.
	Progress func(phase string, done, all int)
}

// Result is the new deployment.
type Result struct {
	Partitions []*engine.Partition // only for their indexes; their state is in the stores of Config.Rows
	Changed    []string            // kinds with another affinity
	Anew       bool                // the entities were placed anew
}

// Run returns the partitions of a new deployment. Old holds all partitions of the old one, loaded
// without kinds, from rows or from checkpoints; they must not be used afterwards. An error names the data
// that is in the way, or is that of a store.
func Run(old []*engine.Partition, c Config) (r Result, err error) {
	defer rows.Catch(&err)
	if c.Progress == nil {
		c.Progress = func(string, int, int) {}
	}
	k, err := readKinds(old, c)
	if err != nil {
		return r, err
	}
	for _, p := range old {
		p.Tables().Channels.EndReplay()
	}
	r = Result{Partitions: old, Changed: k.changed, Anew: c.Partitions != len(old) || len(k.changed) > 0}
	var j *job
	if r.Anew {
		j = newJob(old, k, &c)
		r.Partitions = j.next
	}
	for n, p := range r.Partitions {
		rules := p.Tables().Rules
		if rules.Clear(); n < c.Groups { // the first partition of a log group
			*rules = *k.rules.Copy()
		}
	}
	k.passExpiry(old, r.Partitions)
	if r.Anew {
		err = j.run()
	} else {
		err = copyRows(old, k, &c)
	}
	return r, err
}

// job places the entities of one deployment.
type job struct {
	config    *Config
	old, next []*engine.Partition
	kinds     *kinds
	limits    limits.Limits
	time      msg.Time // of the last record

	refills   []*engine.Refill // of the new partitions
	heldBytes int
	notes     notes

	// The old partitions have these in memory, too.
	messages  []waiting                    // requests for locks that leave their inbox, then the outboxes
	left      map[inboxPlace]bool          // those requests
	restarted map[msg.Holder][]msg.LockKey // runs whose request for locks begins again, with its keys
	heirs     map[msg.Holder]msg.Holder    // by the runs whose release the move completes; zero: the keys become free
}

func newJob(old []*engine.Partition, k *kinds, c *Config) *job {
	j := &job{config: c, old: old, kinds: k, limits: limits.Limits{}.WithDefaults(), left: map[inboxPlace]bool{}, restarted: map[msg.Holder][]msg.LockKey{}}
	j.heirs = map[msg.Holder]msg.Holder{}
	index, number := msg.Index(0), msg.Number(0)
	for _, p := range old {
		t := p.Tables()
		index, j.time = max(index, p.Index()), max(j.time, t.Time)
		for n := range t.Channels.Outboxes {
			number = max(number, t.Channels.Outboxes[n].Next)
		}
	}
	for n := range c.Partitions {
		p := engine.NewAfter(engine.Config{Partition: msg.Partition(n), Partitions: c.Partitions}, index, j.time)
		p.Tables().Channels.BeginAfter(number)
		j.next = append(j.next, p)
	}
	j.copyDeclarations()
	return j
}

// copyDeclarations gives each new partition the declared views of all old ones.
func (j *job) copyDeclarations() {
	for _, from := range j.old {
		from.Tables().Declared.Scan(func(name string, x view.Index) bool {
			for _, to := range j.next {
				to.Tables().Declared.Set(name, x)
			}
			return true
		})
	}
}

// run performs the steps. Each one uses the results of those before it.
func (j *job) run() error {
	if err := j.survey(); err != nil {
		return err
	}
	if err := j.openTarget(); err != nil {
		return err
	}

	j.placeDeadLetters()
	j.placeAnswers()
	j.placeInstances()
	j.placeMessages()
	for _, f := range j.refills {
		f.Finish()
	}
	return nil
}

// instances yields the instances with their old partitions, and reports the progress of a phase.
func (j *job) instances(phase string) iter.Seq2[msg.Partition, engine.Instance] {
	return func(yield func(msg.Partition, engine.Instance) bool) {
		for n, p := range j.old {
			j.config.Progress(phase, n, len(j.old))
			for x := range p.Instances {
				if !yield(msg.Partition(n), x) {
					return
				}
			}
		}
	}
}

// place returns the new partition of an instance.
func (j *job) place(ref msg.Ref) msg.Partition { return j.kinds.after.Place(ref, "") }

// apply makes a record the next one of a new partition.
func (j *job) apply(to msg.Partition, r *msg.Record) {
	r.Partition, r.Index = to, j.next[to].Index()+1
	err := j.next[to].Apply(r)
	if failure := (rows.Failure{}); errors.As(err, &failure) {
		rows.Must(failure.Err)
	}
	invariant.Check(err == nil, "place entities anew: %v", err)
}

// survey looks for instances and locks that are in the way, and collects the messages of placeMessages.
func (j *job) survey() error {
	j.noteReleases()
	for at, x := range j.instances("checking") {
		if j.kinds.before.Place(x.Ref(), "") != at {
			return fmt.Errorf("the affinity of %s is not recorded: first start a server with a program that has this kind", x.Ref())
		}
		if k := j.old[at].Tables().Locks.KeyOf(x.Ref()); k != nil && len(k.Holders) > 0 {
			if err := j.kinds.checkLock(k.Holders[0].Holder, k.Ref); err != nil {
				return err
			}
		}
		if err := j.checkRun(x.Ref(), x.Workflow()); err != nil {
			return err
		}
		for id, m := range x.Inbox {
			if err := j.addMessage(waiting{m, inboxPlace{at, id}, x.Since(id)}); err != nil {
				return err
			}
		}
	}
	for _, p := range j.old {
		for m := range p.Tables().Channels.All() {
			if j.old[m.ID.Destination].HasConsumed(m.ID) {
				continue
			}
			if err := j.addMessage(waiting{m, inboxPlace{at: m.ID.Destination}, p.Tables().Time}); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkRun returns an error if an open run would lock other keys than its journal has. It need not hold
// them: an operator may have released its locks. The header may be nil.
func (j *job) checkRun(ref msg.Ref, w *msg.Workflow) error {
	if w == nil || w.HandedOver() {
		return nil
	}
	for _, key := range w.Locks {
		if err := j.kinds.checkLock(msg.Holder{Workflow: ref, Run: w.Run}, key.Ref); err != nil {
			return err
		}
	}
	return nil
}

// placeInstances gives each instance to its new partition, with its inbox.
func (j *job) placeInstances() {
	for at, x := range j.instances("moving") {
		from, to, w, inbox := j.old[at].Tables(), j.place(x.Ref()), x.Workflow(), j.inboxOf(at, x)
		if w != nil {
			for c := range w.Callers {
				j.redirect(&w.Callers[c])
			}
			if keys, ok := j.restarted[msg.Holder{Workflow: x.Ref(), Run: w.Run}]; ok {
				borrowed, _ := lock.Split(w.Locks)
				w.Locks = lock.WithBorrowed(borrowed, keys)
			}
		}
		if from.Attempts.Len() > 0 {
			for _, f := range x.Fingerprints() {
				j.copyAttempts(at, f, to, f)
			}
		}
		j.placeLocks(from.Locks.KeyOf(x.Ref()), to)
		j.refills[to].Adopt(x)
		j.placeInbox(inbox, w, to)
		j.spill(to)
	}
}

// copyAttempts copies the number of attempts at an input, if they were counted.
func (j *job) copyAttempts(from msg.Partition, before msg.Fingerprint, to msg.Partition, after msg.Fingerprint) {
	if count, ok := j.old[from].Tables().Attempts.Get(string(before[:])); ok {
		j.next[to].Tables().Attempts.Set(string(after[:]), count)
	}
}

// placeLocks gives a partition the holders and the prepared event that are stored with an instance.
func (j *job) placeLocks(k *lock.Key, to msg.Partition) {
	if k == nil {
		return
	}
	locks := j.next[to].Tables().Locks
	for _, h := range slices.Concat(k.Holders, k.Revoked()) {
		h.Holder = j.lastHeir(h.Holder)
		if !h.Holder.IsZero() && j.restarted[h.Holder] == nil {
			locks.AddHolder(k.Ref, h)
		}
	}
	if event := k.PreparedAt(k.Ref); event != nil {
		for _, m := range event.Sends {
			m.ID = msg.MessageID{Source: to, Destination: j.place(m.Target)}
		}
		locks.Prepare(k.Ref, event)
	}
}

// placeDeadLetters gives each dead letter to the partition of its target.
func (j *job) placeDeadLetters() {
	for _, p := range j.old {
		for _, d := range p.Tables().DeadLetters.Scan {
			to := j.place(d.Message.Target)
			j.next[to].Tables().DeadLetters.Put(*d)
			j.spill(to)
		}
	}
}

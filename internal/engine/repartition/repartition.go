package repartition

import (
	"fmt"

	"github.com/holdfast-io/holdfast/internal/base/invariant"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/engine/limits"
	"github.com/holdfast-io/holdfast/internal/engine/lock"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Config describes the new deployment.
type Config struct {
	Partitions int
	Groups     int        // log groups, at least 1
	Kinds      []msg.Kind // of the program; other kinds keep their affinity
}

// Result is the new deployment.
type Result struct {
	Partitions []*engine.Partition // for checkpoints; they cannot run
	Changed    []string            // kinds with another affinity
	Anew       bool                // the entities were placed anew
}

// Run returns the partitions of a new deployment. Old holds all partitions of the old one, loaded
// without kinds and without an archive; they must not be used afterwards. An error names the data
// that is in the way.
func Run(old []*engine.Partition, c Config) (Result, error) {
	k, err := readKinds(old, c)
	if err != nil {
		return Result{}, err
	}
	for _, p := range old {
		p.Tables().Channels.EndReplay()
	}
	r := Result{Partitions: old, Changed: k.changed, Anew: c.Partitions != len(old) || len(k.changed) > 0}
	if r.Anew {
		j := newJob(old, k, c.Partitions)
		if err := j.run(); err != nil {
			return Result{}, err
		}
		r.Partitions = j.next
	}
	for n, p := range r.Partitions {
		rules := p.Tables().Rules
		if rules.Clear(); n < c.Groups { // the first partition of a log group
			*rules = *k.rules.Copy()
		}
	}
	return r, nil
}

// job places the entities of one deployment.
type job struct {
	old, next []*engine.Partition
	kinds     *kinds
	limits    limits.Limits
	time      msg.Time // of the last record

	messages  []waiting                          // that are not consumed: those of inboxes, then those of outboxes
	running   map[msg.Holder]*msg.Workflow       // runs that have not ended
	restarted map[msg.Holder]bool                // runs whose request for locks begins again
	awaited   map[msg.InvocationID]msg.Ref       // invocations that a message or a run completes, with their probable target
	origins   map[msg.InvocationID]msg.Partition // new partitions of pending answers
}

func newJob(old []*engine.Partition, k *kinds, partitions int) *job {
	j := &job{old: old, kinds: k, limits: limits.Limits{}.WithDefaults(), running: map[msg.Holder]*msg.Workflow{},
		restarted: map[msg.Holder]bool{}, awaited: map[msg.InvocationID]msg.Ref{}, origins: map[msg.InvocationID]msg.Partition{}}
	index, number := msg.Index(0), msg.Number(0)
	for _, p := range old {
		t := p.Tables()
		index, j.time = max(index, p.Index()), max(j.time, t.Time)
		for n := range t.Channels.Outboxes {
			number = max(number, t.Channels.Outboxes[n].Next)
		}
	}
	for n := range partitions {
		p := engine.NewAfter(engine.Config{Partition: msg.Partition(n), Partitions: partitions}, index, j.time)
		p.Tables().Channels.BeginAfter(number)
		j.next = append(j.next, p)
	}
	return j
}

// run performs the steps. Each one uses the results of those before it.
func (j *job) run() error {
	for _, step := range []func() error{j.survey, j.sortLockRequests, j.placeAnswers, j.placeInstances, j.placeMessages, j.placeDeadLetters} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// place returns the new partition of an instance.
func (j *job) place(ref msg.Ref) msg.Partition { return j.kinds.after.Place(ref, "") }

// apply makes a record the next one of a new partition.
func (j *job) apply(to msg.Partition, r *msg.Record) {
	r.Partition, r.Index = to, j.next[to].Index()+1
	err := j.next[to].Apply(r)
	invariant.Check(err == nil, "place entities anew: %v", err)
}

// survey collects the running workflows and the messages that are not consumed.
func (j *job) survey() error {
	for n, p := range j.old {
		for x := range p.Instances {
			if j.kinds.before.Place(x.Ref(), "") != msg.Partition(n) {
				return fmt.Errorf("the affinity of %s is not recorded: first start a server with a program that has this kind", x.Ref())
			}
			if w := x.Workflow(); w != nil {
				if !w.Status.Ended() {
					j.running[msg.Holder{Workflow: x.Ref(), Run: w.Run}] = w
				}
				for _, caller := range w.Callers {
					j.awaited[caller.Invocation] = x.Ref()
				}
			}
			for id, m := range x.Inbox {
				next := waiting{Message: m, at: msg.Partition(n), inbox: id}
				if w := x.Workflow(); w != nil && w.Due > 0 && id <= w.Run {
					next.after = w
				}
				j.addMessage(next)
			}
		}
	}
	for _, p := range j.old {
		for m := range p.Tables().Channels.All() {
			if !j.old[m.ID.Destination].HasConsumed(m.ID) {
				j.addMessage(waiting{Message: m, at: m.ID.Destination})
			}
		}
	}
	return nil
}

// placeInstances gives each instance to its new partition.
func (j *job) placeInstances() error {
	for n, p := range j.old {
		from := p.Tables()
		for x := range p.Instances {
			to := j.place(x.Ref())
			if w := x.Workflow(); w != nil {
				for c := range w.Callers {
					j.redirect(&w.Callers[c])
				}
			}
			if from.Attempts.Len() > 0 {
				for _, f := range x.Fingerprints() {
					j.copyAttempts(msg.Partition(n), f, to, f)
				}
			}
			if err := j.placeLocks(from.Locks.KeyOf(x.Ref()), to); err != nil {
				return err
			}
			j.next[to].Adopt(x)
		}
	}
	return nil
}

// copyAttempts copies the number of attempts at an input, if they were counted.
func (j *job) copyAttempts(from msg.Partition, before msg.Fingerprint, to msg.Partition, after msg.Fingerprint) {
	if count, ok := j.old[from].Tables().Attempts.Get(string(before[:])); ok {
		j.next[to].Tables().Attempts.Set(string(after[:]), count)
	}
}

// placeLocks gives a partition the holders and the prepared event that are stored with an instance.
func (j *job) placeLocks(k *lock.Key, to msg.Partition) error {
	if k == nil {
		return nil
	}
	locks := j.next[to].Tables().Locks
	for _, h := range k.Holders {
		if err := j.kinds.checkLock(h.Holder, k.Ref); err != nil {
			return err
		}
		if !j.restarted[h.Holder] {
			locks.AddHolder(k.Ref, h)
		}
	}
	if event := k.PreparedAt(k.Ref); event != nil {
		for _, m := range event.Sends {
			m.ID = msg.MessageID{Source: to, Destination: j.place(m.Target)}
		}
		locks.Prepare(k.Ref, event)
	}
	return nil
}

// placeDeadLetters gives each dead letter to the partition of its target. Above the limits, the
// next letter would delete older ones.
func (j *job) placeDeadLetters() error {
	for _, p := range j.old {
		for _, d := range p.Tables().DeadLetters.Values() {
			j.next[j.place(d.Message.Target)].Tables().DeadLetters.Put(*d)
		}
	}
	for n, p := range j.next {
		if t := p.Tables().DeadLetters; t.Len() > j.limits.DeadLettersMax || t.Bytes > j.limits.DeadLetterBytesMax {
			return fmt.Errorf("partition %d would have %d dead letters with %d bytes: the limits are %d and %d; "+
				"redeliver or discard some (holdfast dead-letters), or choose more partitions",
				n, t.Len(), t.Bytes, j.limits.DeadLettersMax, j.limits.DeadLetterBytesMax)
		}
	}
	return nil
}

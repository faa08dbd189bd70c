package engine

import (
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: nothing is deleted before it has had its time, and everything is afterwards.

const aMonth = 30 * 24 * time.Hour

// skip moves the time as a jump of the clock does.
func (r *rig) skip(d time.Duration) {
	gap := msg.Gap{From: r.now, To: r.now.Add(d)}
	r.now = gap.To
	for _, p := range r.partitions {
		r.out.Reset()
		p.SetGaps(p.Expiry().Gaps.With(gap))
		p.RecordExpiry(r.now, &r.out)
		r.dispatch(p)
	}
	r.drain()
}

func TestNoRetentionCountsAGap(t *testing.T) {
	for name, afterwards := range map[string]func(*rig){
		"the process goes on": func(*rig) {},
		"a crash":             func(r *rig) { r.restart(nil) },
		"a start from rows":   func(r *rig) { r.saveAll(); r.restart(nil) },
		"another gap":         func(r *rig) { r.skip(aMonth) },
	} {
		t.Run(name, func(t *testing.T) {
			r, _ := newRowsRig(t, Limits{Retention: time.Hour, WorkflowRetention: time.Hour, SignalRetention: time.Hour})
			r.setTTL(time.Hour)
			r.askOnce("a", "key")
			r.startFlow("ended")
			r.signal("early", "ping")
			wantKept := func(when, want string) {
				t.Helper()
				r.mustCall("writer", "add") // Only a record deletes answers.
				r.apply("writer", msg.Outcome{Delete: true})
				r.saveAll()
				hasRun := r.call(msg.Request{Operation: msg.OperationDescribe, Target: flowRef("ended")}).Workflow != nil
				wantText(t, when+", the entity, the run, the key and the signal", want,
					r.stats().Entities == 1, hasRun, r.partitions[0].answers.Dropped == 0, len(r.letters()) == 0)
			}

			r.advance(30 * time.Minute)
			r.skip(aMonth)
			afterwards(r)
			r.advance(29 * time.Minute)
			wantKept("after 59 minutes", "true true true true")
			wantText(t, "instances in memory, where only an inbox has to stay", "1", r.stats().Cached)

			r.advance(10 * time.Minute) // a start adds an eighth of the TTL
			wantKept("after 69 minutes", "false false false false")
			r.sameAsLog()
		})
	}
}

func TestOutageCountsTowardsATTL(t *testing.T) {
	r, _ := newRowsRig(t, Limits{})
	r.setTTL(time.Hour)
	r.mustCall("a", "add")

	r.now = r.now.Add(aMonth)
	r.restart(nil)
	r.advance(time.Second)

	wantText(t, "entities", "0", r.stats().Entities)
}

func TestOnlyANewOrShorterTTLCountsFromItsDeployment(t *testing.T) {
	const year = 12 * aMonth
	for _, c := range []struct {
		name string
		ttls []time.Duration // the entity is written under the first, and idle for two hours under the one before the last
		left time.Duration   // after the last deployment
	}{
		{"new", []time.Duration{0, time.Hour}, time.Hour},
		{"shorter", []time.Duration{year, time.Hour}, time.Hour},
		{"removed and added again", []time.Duration{time.Hour, 0, time.Hour}, time.Hour},
		{"raised and lowered again", []time.Duration{time.Hour, year, time.Hour}, time.Hour},
		{"the same", []time.Duration{8 * time.Hour, 8 * time.Hour}, 7 * time.Hour}, // a start adds an hour
		{"longer", []time.Duration{4 * time.Hour, 8 * time.Hour}, 7 * time.Hour},
	} {
		t.Run(c.name, func(t *testing.T) {
			r, _ := newRowsRig(t, Limits{})
			r.setTTL(c.ttls[0])
			r.mustCall("a", "add")
			last := len(c.ttls) - 1
			for _, ttl := range c.ttls[1:last] {
				r.setTTL(ttl)
			}
			r.advance(2 * time.Hour)

			r.setTTL(c.ttls[last])
			r.advance(c.left / 2)
			r.restart(nil)
			r.advance(c.left/2 - time.Minute)
			wantText(t, "entities a minute before the end", "1", r.stats().Entities)

			r.advance(2 * time.Minute)
			wantText(t, "entities a minute after it", "0", r.stats().Entities)
			r.sameAsLog()
		})
	}
}

func TestRaiseOfAnOlderFormatRenewsNoTTL(t *testing.T) {
	r, _ := newRowsRig(t, Limits{})
	r.setTTL(8 * time.Hour)
	r.useFormat7("ttl") // Two entities with that TTL were changed two hours apart.
	hasRecorded := func() bool { return r.replayed(r.config).recorded.last != nil }
	wantText(t, "the log has an expiry", "false", hasRecorded())

	r.restart(nil)

	want := []msg.KindTTL{{Kind: "thing", TTL: 8 * time.Hour}}
	if got := r.partitions[0].Expiry().TTLs; !hasRecorded() || !slices.Equal(got, want) {
		t.Errorf("got %v, recorded: %t, want a record with %v", got, hasRecorded(), want)
	}
}

// deployFlow starts the rig again with the workflow, which keeps its runs for a time and leaves tombstones. With 0, it has no code.
func (r *rig) deployFlow(retention time.Duration) {
	r.config.Kinds = r.config.Kinds[:1:1]
	if retention > 0 {
		k := flow
		k.Retention, k.Tombstones = retention, true
		r.config.Kinds = append(r.config.Kinds, k)
	}

	// This is restart, with the rules that a server would have stored.
	r.queue, r.runs, r.tasks = nil, nil, nil
	p := r.rebuild(0)
	p.SetFieldLog(msg.NewFieldLog([]msg.KindRule{{Kind: flow.Name, Form: flow.Form}}))
	r.partitions[0] = p
	r.out.Reset()
	p.Recover(r.now, 1, nil, &r.out)
	r.dispatch(p)
	r.drain()
}

// wantEndAfter checks the time for which the run "ended" stays, and what is left of it.
func (r *rig) wantEndAfter(d time.Duration, want string) {
	r.t.Helper()
	state := func() string {
		switch i := r.replayed(r.config).instances.get(flowRef("ended")); {
		case i == nil || i.workflow() == nil:
			return "nothing"
		case i.workflow().Tombstone:
			return "a tombstone"
		}
		return "the run"
	}

	r.advance(time.Second) // for a review
	r.advance(d - time.Minute)
	wantText(r.t, "a minute before the end", "the run", state())
	r.advance(2 * time.Minute)
	wantText(r.t, "a minute after it", want, state())
	r.sameAsLog()
}

func TestWorkflowWithoutCodeKeepsItsRetentionAndTombstones(t *testing.T) {
	for name, beforeCrash := range map[string]func(*rig){
		"before the first checkpoint":     func(*rig) {},
		"after a checkpoint":              func(r *rig) { r.saveAll() },
		"after a checkpoint without code": func(r *rig) { r.deployFlow(0); r.saveAll() },
	} {
		for _, retention := range []time.Duration{time.Hour, aMonth} {
			t.Run(name+", "+retention.String(), func(t *testing.T) {
				r, d := newRowsRig(t, Limits{})
				d.stuck = true
				r.deployFlow(2 * aMonth)
				r.startFlow("ended")
				r.deployFlow(retention) // this program gets no request
				wantText(t, "rows", "0", d.count(rows.TableHead))
				d.stuck = false
				beforeCrash(r)

				r.deployFlow(0)

				r.wantEndAfter(retention, "a tombstone")
			})
		}
	}
}

func TestStartInAnOlderFormatKeepsTheRetentionOfAWorkflowWithoutCode(t *testing.T) {
	r, _ := newRowsRig(t, Limits{})
	r.useFormat7("no-code") // The run has ended with a retention of a month. Its workflow then had no code for an hour.
	r.deployFlow(0)

	r.wantEndAfter(aMonth-time.Hour, "nothing")
}

func TestRunsOfAnOlderFormatWaitForTheirCode(t *testing.T) {
	const week = 7 * 24 * time.Hour
	for _, c := range []struct {
		name, data string // The run has ended an hour ago.
		retention  time.Duration
		returns    bool
		left       time.Duration // two hours after the end of the run
		want       string
	}{
		{"the head has a long retention", "month", aMonth, false, aMonth - 2*time.Hour, "nothing"},
		{"the code stays away", "hours", 3 * time.Hour, false, week - time.Hour, "nothing"},
		{"the code returns", "hours", 3 * time.Hour, true, time.Hour, "a tombstone"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r, _ := newRowsRig(t, Limits{})
			r.useFormat7(c.data)
			wantText(t, "the log has an expiry", "false", r.replayed(r.config).recorded.last != nil)

			r.deployFlow(0)
			r.advance(time.Hour)
			r.saveAll()
			if r.deployFlow(0); c.returns {
				r.deployFlow(c.retention)
			}

			r.wantEndAfter(c.left, c.want)
		})
	}
}

package engine

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// TestListLoadsNoRowBeyondItsEnd compares lists of stored entities with a filter over all keys.
func TestListLoadsNoRowBeyondItsEnd(t *testing.T) {
	keys := []string{"a", "ab", "abc", "ac", "aé", "b", "ba", "c", "d", "e"}
	r := newRig(t, 1, Limits{}, thing("add"))
	r.config.Rows.PageRows = 0 // the default
	r.restart(nil)
	r.program["add"] = add
	for _, key := range keys {
		r.mustCall(key, "add")
	}
	r.unverified = true // the checks read rows, too

	type filter struct{ prefix, key, after, before string }
	for _, f := range []filter{
		{}, {prefix: "a"}, {prefix: "ab"}, {prefix: "aa"}, {prefix: "a\x00"}, {prefix: "a\xc3"}, {prefix: "a\xff"},
		{key: "a"}, {key: "aa"}, {key: "b", prefix: "a"}, {prefix: "a", after: "ab"}, {prefix: "a", after: "c"},
		{before: "ac"}, {before: "ad"}, {prefix: "a", before: "d"}, {prefix: "b", before: "ab"},
	} {
		q := msg.Survey{Subject: msg.SubjectEntities, Kind: ref("").Kind, Prefix: f.prefix, Key: f.key, Limit: 100}
		q.After.Ref = ref(f.after)
		if f.before != "" {
			q.Before.Ref = ref(f.before)
		}
		want := slices.DeleteFunc(slices.Clone(keys), func(key string) bool {
			matches := strings.HasPrefix(key, f.prefix) && (f.key == "" || key == f.key)
			return !matches || key <= f.after || (f.before != "" && key >= f.before)
		})

		r.disks[0].read = 0
		findings := r.survey(q).Findings

		var got []string
		for _, row := range findings.Rows {
			got = append(got, row.Ref.Key)
		}
		if !slices.Equal(got, want) || findings.Next.Kind != "" {
			t.Errorf("%q: got %q, to be continued at %v, want %q", f, got, findings.Next, want)
		}
		if read := r.disks[0].read; read < len(want) || read > len(want)+1 { // the row of After or Before is loaded
			t.Errorf("%q: got %d loaded rows for %d keys", f, read, len(want))
		}
	}
}

// Goal: the cost of a page does not grow with an instance that is in memory. Method: count the rows that the disk
// reads, beside a neighbour that only the store has.

func TestPagesDoNotReadALargeRunThatIsInMemory(t *testing.T) {
	const parts = 200
	r, d := newRowsRig(t, Limits{})
	r.submitFlow("stored", action{Do: "await"})
	r.submitFlow("wide", append(slices.Repeat([]action{{Do: "activity", Name: "pay", Start: true}}, parts), action{Do: "gather"})...)
	r.saveAll()
	wantText(t, "runs in memory", "1", r.stats().Cached)
	for name, read := range map[string]func(){
		"a list":      func() { wantText(t, "keys", "[stored wide]", r.listAll(0, flow.Name, 10, func() {})) },
		"an overview": func() { want(t, r.survey(msg.Survey{Subject: msg.SubjectOverview}), "") },
		"a tool":      func() { wantText(t, "instances", "2", len(slices.Collect(r.partitions[0].allInstances))) },
	} {
		d.read = 0
		read()
		if d.read >= parts {
			t.Errorf("%s: got %d rows read, want fewer than the %d activities", name, d.read, parts)
		}
	}
	r.sameAsLog()
}

func TestWakeUpReadsALargeEntityOnlyIfItHasLeftMemory(t *testing.T) {
	const parts = 200
	for _, inMemory := range []bool{true, false} {
		r, d := newRowsRig(t, Limits{})
		var reminders []msg.Reminder
		for n := range parts {
			reminders = append(reminders, msg.Reminder{Name: strconv.Itoa(n), Handler: "add", Due: r.now.Add(time.Duration(n+1) * time.Hour)})
		}
		r.apply("stored", msg.Outcome{Remind: slices.Clone(reminders[:1])})
		r.apply("wide", msg.Outcome{Remind: reminders})
		r.saveAll()
		r.withRoom()
		if inMemory {
			r.mustCall("wide", "get")
		}
		d.read = 0
		r.advance(time.Hour)
		if (d.read < parts) != inMemory {
			t.Errorf("in memory %t: got %d rows read, with %d reminders", inMemory, d.read, parts)
		}
		wantText(t, "turns", "[2] [2]", r.ask("stored", "get"), r.ask("wide", "get"))
		r.sameAsLog()
	}
}

const heavyParts = 200

// newHeavyRig returns a rig whose store has the entity "wide", with a reminder for each hour, and the key of its row.
func newHeavyRig(t *testing.T) (*rig, *disk, string) {
	r, d := newRowsRig(t, Limits{HeavyRunBytes: 300})
	var reminders []msg.Reminder
	for n := range heavyParts {
		reminders = append(reminders, msg.Reminder{Name: strconv.Itoa(n), Handler: "add", Due: r.now.Add(time.Duration(n+1) * time.Hour)})
	}
	r.apply("wide", msg.Outcome{Remind: reminders})
	r.saveAll()
	return r.withRoom(), d, rows.Keys(0).Of(rows.TableInstance, ref("wide"))
}

func TestWakeUpAndCallShareTheLoadOfAHeavyInstance(t *testing.T) {
	for _, callIsFirst := range []bool{true, false} {
		r, d, key := newHeavyRig(t)
		d.read, d.late = 0, func(l *Load) bool { return l.Key() == key }
		if !callIsFirst {
			r.advance(time.Hour)
		}
		call := r.ask("wide", "add")
		if callIsFirst {
			r.advance(time.Hour)
		}

		d.late = nil
		r.advance(time.Second)
		if d.read > heavyParts*3/2 || call.isWaiting() {
			t.Errorf("call is first %t: got %d rows read and the replies %s, with %d reminders", callIsFirst, d.read, call, heavyParts)
		}
		wantText(t, "turns", "[3]", r.ask("wide", "get"))
		r.sameAsLog()
	}
}

func TestReviewAndCallShareTheLoadOfAHeavyInstance(t *testing.T) {
	r, d, key := newHeavyRig(t)
	d.read, d.late = 0, func(l *Load) bool { return l.Key() == key || l.Key() == "" } // the page of a review has no key
	r.setTTL(1000 * time.Hour)
	r.advance(time.Second)
	call := r.ask("wide", "add")

	d.late = nil
	r.advance(time.Second)
	if from := r.partitions[0].cache.reviewFrom; d.read > heavyParts*3/2 || call.isWaiting() || from != "" {
		t.Errorf("got %d rows read, the replies %s and a review at %q, with %d reminders", d.read, call, from, heavyParts)
	}
	wantText(t, "turns", "[2]", r.ask("wide", "get"))
	r.sameAsLog()
}

func TestWakeUpRepeatsTheFailedLoadOfAHeavyInstance(t *testing.T) {
	r, d, key := newHeavyRig(t)
	failed := false
	d.late = func(l *Load) bool {
		if l.Key() == key && !failed {
			failed = true
			l.Fail(errors.New("the disk is broken"))
		}
		return false
	}
	r.advance(time.Hour)
	r.advance(time.Minute)
	wantText(t, "failure, and entities in memory", "true 1", failed, r.stats().Cached)
	wantText(t, "turns", "[2]", r.ask("wide", "get"))
	r.sameAsLog()
}

package engine

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func (r *rig) survey(q msg.Survey) msg.Reply {
	a := &caller{}
	r.step(q.Partition, msg.Command{Kind: msg.CommandRequest, Request: &msg.Request{Operation: msg.OperationSurvey, Survey: &q}, Waiter: a})
	return a.reply(r.t)
}

// newCrowdedRig returns one partition with more things than a slice has.
func newCrowdedRig(t *testing.T) (r *rig, roots map[string]string) {
	r, roots = newRig(t, 1, Limits{}, thing("add")), map[string]string{}
	r.config.Rows.PageRows = 0 // the default
	r.restart(nil)
	r.program["add"], r.unverified = add, true // a check after each call would read all entities
	for n := range 3000 {
		r.mustCall(fmt.Sprint(2*n), "add")
		roots[fmt.Sprint(2*n)] = "1"
	}
	return r, roots
}

// TestViewShowsTheStateAtItsFirstSlice changes, creates and deletes entities between the slices,
// before and behind the place that the survey has reached.
func TestViewShowsTheStateAtItsFirstSlice(t *testing.T) {
	r, roots := newCrowdedRig(t)
	random, got := rand.New(rand.NewPCG(1, 2)), map[string]string{}
	q, slices := msg.Survey{Subject: msg.SubjectEntities, Depth: msg.DepthAll, View: 7}, 0
	for ; slices == 0 || q.From.Kind != ""; slices++ {
		f := r.survey(q).Findings
		for _, row := range f.Rows {
			got[row.Ref.Key] += string(row.State.Root.Body)
		}
		q.From = f.Next
		for range 300 {
			r.mustCall(fmt.Sprint(random.IntN(6000)), "add")
			r.call(msg.Request{Operation: msg.OperationDelete, Target: ref(fmt.Sprint(random.IntN(6000)))})
		}
		r.saveAll() // removes tombstones
	}
	if slices < 3 || !maps.Equal(got, roots) || len(r.partitions[0].views) > 0 {
		t.Errorf("got %d rows in %d slices, equal: %v, open views: %d; want the %d first ones in at least 3, and no view",
			len(got), slices, maps.Equal(got, roots), len(r.partitions[0].views), len(roots))
	}
}

func TestViewThatCannotContinueFails(t *testing.T) {
	r, _ := newCrowdedRig(t)
	for name, between := range map[string]func(msg.Survey){
		"a restart":    func(msg.Survey) { r.restart(nil) },
		"a lost reply": func(q msg.Survey) { r.survey(q) },
		"a long pause": func(msg.Survey) { r.advance(time.Minute); r.mustCall("0", "add") },
		"many others": func(q msg.Survey) {
			for q.From, q.View = (msg.Ref{}), 100; q.View < 116; q.View++ {
				r.survey(q)
			}
		},
	} {
		q := msg.Survey{Subject: msg.SubjectEntities, Depth: msg.DepthAll, View: 7}
		q.From = r.survey(q).Findings.Next
		between(q)
		if err := r.survey(q).Err; err == nil || err.Code != msg.CodeUnavailable {
			t.Errorf("after %s: got %v, want unavailable", name, err)
		}
	}
}

func TestSurveyFindsEachRunOnceAndLeavesItInTheStore(t *testing.T) {
	r := newFlowRig(t, Limits{WorkflowRetention: time.Hour})
	r.unverified = !fulltest.Long()
	const runs = 1200
	for n := range runs {
		r.startFlow(fmt.Sprint("w", n), action{Do: []string{"call", "fail", "await"}[n%3], Name: "x"})
	}
	r.unverified = false
	r.drain()
	r.saveAll()
	cached, seen, slices := r.stats().Cached, map[string]int{}, 0
	for p := range r.partitions {
		q := msg.Survey{Partition: msg.Partition(p), Subject: msg.SubjectRuns, Depth: msg.DepthAll, View: 1}
		for more := true; more; slices++ {
			f := r.survey(q).Findings
			for _, row := range f.Rows {
				if seen[row.Ref.Key]++; seen[row.Ref.Key] > 1 || len(row.Input.Body) == 0 {
					t.Fatalf("got %s %d times with the input %q, want it once with an input", row.Ref, seen[row.Ref.Key], row.Input.Body)
				}
			}
			q.From, more = f.Next, f.Next.Kind != ""
		}
	}
	if len(seen) != runs || slices == len(r.partitions) || cached > runs/2 || r.stats().Cached > cached {
		t.Errorf("got %d of %d runs in %d slices; in memory before: %d, after: %d", len(seen), runs, slices, cached, r.stats().Cached)
	}
}

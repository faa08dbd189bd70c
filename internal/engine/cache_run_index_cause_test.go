package engine

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// causes returns each cause by which a list can select the troubles of the overview.
func (r *rig) causes() (all []msg.Cause) {
	overview, _ := r.gather(msg.Survey{Subject: msg.SubjectOverview})
	for _, t := range overview.Tallies {
		if t.Cause != 0 {
			all = append(all, t.Cause, scan.ExactCauseOf(&t))
		}
		if outage := scan.OutageOf(&t); outage != 0 {
			all = append(all, outage)
		}
	}
	return all
}

func TestListByCauseIsTheSameFromTheIndexAsFromTheRuns(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 1))
	r, _ := newRowsRig(t, Limits{WorkflowRetention: time.Hour})
	r.unverified = true
	indexed := 0
	for step := range 100 {
		r.changeSomeRun(random)
		for _, cause := range r.causes() {
			q := msg.Survey{Subject: msg.SubjectRuns, Cause: cause, Counted: true, Descending: step%2 == 0, Limit: 2}
			if step%3 == 0 {
				q.Until = r.now.Add(-10 * time.Minute)
			}
			want, _ := r.gather(q)
			q.FromIndex = true
			got, fromIndex := r.gather(q)
			if a, b := findingsText(&got.Findings), findingsText(&want.Findings); a != b {
				t.Fatalf("step %d, cause %x: got\n%s\nwant\n%s", step, cause, a, b)
			}
			if fromIndex {
				indexed += got.Total
			}
		}
	}
	if indexed == 0 {
		t.Error("got no run from the index, want some")
	}
}

func TestListByCauseReadsNoHealthyRun(t *testing.T) {
	r, d := newRowsRig(t, Limits{})
	r.unverified = true
	for n := range 100 {
		r.startFlow(fmt.Sprint("healthy", n))
	}
	for n := range 3 {
		r.startFlow(fmt.Sprint("failed", n), action{Do: "fail", Name: "x"})
	}
	r.saveAll()
	q := msg.Survey{Subject: msg.SubjectRuns, Cause: r.causes()[0], Counted: true, Limit: 10, FromIndex: true}

	r.countSnapshotReads()
	d.read = 0
	sum, _ := r.gather(q)

	wantText(t, "runs, and rows read", "3 3", sum.Total, d.read)
}

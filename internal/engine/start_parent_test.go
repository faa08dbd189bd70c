package engine

import (
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a run of an earlier release still stops with its parent, and is erased only if little doubt is left.

// forgetStarter makes the header of a run that of an earlier release.
func (r *rig) forgetStarter(id string) {
	r.instance(flowRef(id)).workflow().Starter = msg.StarterUnrecorded
}

func TestOlderRunStopsOnlyWithItsFirstCaller(t *testing.T) {
	for ended, cancels := range map[string]bool{"starts": true, "joins": false} {
		r := newFlowRig(t, Limits{})
		for _, id := range []string{"starts", "joins"} {
			r.submitFlow(id, action{Do: "child", Name: "c", Sub: []action{{Do: "await"}}})
		}
		r.forgetStarter("c")
		want(t, r.operate(msg.OperationTerminate, ended), "")
		if got := r.describe("c").Cancelling; got != cancels {
			t.Errorf("got the run cancelled by the one that %s it: %t, want %t", ended, got, cancels)
		}
	}
}

func TestErasureSparesAnOlderRunInDoubt(t *testing.T) {
	child := action{Do: "child", Name: "c", Sub: []action{{Do: "await"}}}
	for name, c := range map[string]struct {
		parents []action // the last one is erased
		spared  bool
	}{
		"same input":         {[]action{child}, false},
		"joined":             {[]action{child, child}, true},
		"nothing to compare": {[]action{{Do: "pass on", To: &branch{Kind: "flow", Key: "c"}}}, true},
	} {
		t.Run(name, func(t *testing.T) {
			r := newFlowRig(t, Limits{})
			ids := []string{"p", "q"}[:len(c.parents)]
			for n, id := range ids {
				r.submitFlow(id, c.parents[n])
			}
			r.forgetStarter("c")
			if got := r.erase(flowRef(ids[len(ids)-1]), ""); slices.Contains(got.Spared, "flow/c") != c.spared || (got.Children == 0) != c.spared {
				t.Errorf("got %+v, want the run spared: %t", got, c.spared)
			}
		})
	}
}

package console

import "testing"

func TestEachActionHasAPreviewOrAReason(t *testing.T) {
	for name, a := range actionTable {
		if (a.preview == nil) == (a.reason == "") {
			t.Errorf("action %s: want guarded with a look at its targets, or unguarded with a reason", name)
		}
	}
	if len(actions) != 2*len(actionTable) {
		t.Errorf("got %d planners for %d actions: add an action only to actionTable", len(actions), len(actionTable))
	}
}

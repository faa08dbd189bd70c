package msg

import "testing"

func TestEachOperationHasARowWithItsOwnName(t *testing.T) {
	seen := map[string]bool{}
	for o := range OperationCount {
		if o.Name() == "" || seen[o.Name()] || o.Scope() == 0 {
			t.Errorf("operation %d has the name %q and the scope %d", o, o.Name(), o.Scope())
		}
		seen[o.Name()] = true
	}
}

package msg

import "testing"

func TestLossOfFramesIsNoRestoreAndOutlastsAMerge(t *testing.T) {
	lossy := NewFieldLog([]KindRule{RestoreRule(100), LossRule("900", 200)})
	merged := NewFieldLog(MergeFieldLogs([]*FieldLog{lossy, NewFieldLog(nil)}))

	for _, l := range []*FieldLog{lossy, merged} {
		if l.RestoredAt() != 100 || l.RewoundAt() != 200 {
			t.Errorf("got the times %d and %d, want 100 and 200", l.RestoredAt(), l.RewoundAt())
		}
		if !l.HasLoss("900") || l.HasLoss("200") || l.HasChanges() {
			t.Errorf("got the rules %v, want one loss and no change of fields", l.Rules())
		}
	}
}

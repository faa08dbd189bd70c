package msg

import (
	"slices"
	"strings"
	"testing"
)

func (l *FieldLog) with(s Slot, now Time, paths ...string) *FieldLog {
	return NewFieldLog(slices.Concat(l.Rules(), l.Changes([]SlotFields{{s, paths}}, now)))
}

func TestFullFieldLogSaysSoAndStillRecordsNames(t *testing.T) {
	l := NewFieldLog(nil).with("a", 10, strings.Repeat("x", fieldLogBytesMax-40))
	if l.IsFull() || !l.Has("a") {
		t.Fatal("the first entry has found no room")
	}
	l = l.with("b", 20, "Cents").with("c", 30, "Cents").with(OwnerSlot, 40, "shop")
	if !l.IsFull() || !l.MayHaveChanged("a") || !l.Has(OwnerSlot) || len(l.Rules()) != 3 {
		t.Errorf("got slots %v, want a, the mark and the name", l.slots)
	}
}

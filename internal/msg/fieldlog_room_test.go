package msg

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestLargeTypesLeaveRoomForTheOthers(t *testing.T) {
	result := func(name string) Slot { return OutputSlot(ActivityKind, name) }
	for name, c := range map[string]struct {
		slot  func(string) Slot
		count int
		sizes []int // of the type in each deployment
	}{
		"large results":             {result, 30, []int{70_000, 70_000}},
		"many medium results":       {result, 300, []int{7_000, 7_000}},
		"large states":              {StateSlot, 30, []int{70_000, 70_000}},
		"results that become large": {result, 30, []int{10, 70_000}},
		"a type that often changes": {result, 2, []int{90_000, 90_001, 90_002, 90_003, 90_004}},
	} {
		t.Run(name, func(t *testing.T) {
			l := NewFieldLog(nil)
			for n, size := range c.sizes {
				var program []SlotFields
				for i := range c.count {
					program = append(program, SlotFields{c.slot(fmt.Sprint(i)), []string{strings.Repeat("x", size)}})
				}
				account := SlotFields{StateSlot("zebra"), []string{fmt.Sprint("Cents", n)}}
				program = append(program, account)

				rules, leftOut := l.Deploy(program, Time(10+n))
				l = NewFieldLog(slices.Concat(l.Rules(), rules))

				if l.IsFull() || slices.Contains(leftOut, account.Slot) || !l.Has(c.slot("0")) {
					t.Fatalf("deployment %d: full: %t, left out: %q", n, l.IsFull(), leftOut)
				}
				for _, f := range program {
					if recorded := slices.Equal(l.At(f.Slot, LatestTime), f.Paths); recorded == slices.Contains(leftOut, f.Slot) {
						t.Fatalf("deployment %d: %s is recorded: %t, and the report says otherwise", n, f.Slot, recorded)
					}
				}
				if again := l.Changes(program, Time(10+n)); len(again) > 0 {
					t.Fatalf("deployment %d: a restart records %d more entries", n, len(again))
				}
			}
		})
	}
}

func TestRecordedLargeTypeKeepsItsSmallChanges(t *testing.T) {
	s := OutputSlot(ActivityKind, "pod")
	large := strings.Repeat("x", fieldLogBytesMax-1000)
	l := NewFieldLog([]KindRule{fieldChange{Slot: s, Added: []string{"Cents", large}}.rule()})

	if l = l.with(s, 10, "Balance", large); !l.MayHaveRenames(s) || l.IsFull() {
		t.Error("the rename is not recorded")
	}
}

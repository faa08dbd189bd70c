package msg

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// deployedLog returns the log of a group that has seen some types, which commas separate.
func deployedLog(s Slot, delay Time, types string) *FieldLog {
	l := NewFieldLog(nil).with(renamesSlot, 0, "0")
	for n, fields := range strings.Split(types, ",") {
		paths := append(strings.Fields(fields), fmt.Sprint(`\`, n))
		slices.Sort(paths)
		l = l.with(s, Time(100*n)+delay, paths...)
	}
	return l
}

// asReleased returns a log as release 0.5.0 writes it.
func asReleased(l *FieldLog) *FieldLog {
	rules := slices.Clone(l.Rules())
	for n := range rules {
		rules[n].Kind = regexp.MustCompile(`,"(strict|ahead)".*`).ReplaceAllString(rules[n].Kind, "}")
	}
	return NewFieldLog(rules)
}

func TestAFieldIsRenamedOnlyWithinOneDeployment(t *testing.T) {
	for _, c := range []struct{ types, want, released string }{
		{"A, B", "A[B]", "A[B]"},
		{"A, , B", "", ""},
		{"A, A B, B", "", ""},
		{"A, B, C", "A[C]B[C]", "A[C]B[C]"},
		{"A, B, A", "B[A]", "B[A]"},
		{"A, B, ", "", ""},
		{"A, B, b", "A[B]", "A[B]"},
		{"A B, b", "", ""},
		{"A, a B", "", ""},
		{"A P, P P.B", "", ""},
		{"A P, P P.A", "A[P.A]", ""},
		{"P P.A, p p.B", "P.A[p.B]", "P.A[p.B]"},
	} {
		check := func(l *FieldLog, sort, want string) {
			var got strings.Builder
			for _, r := range l.Renames(SlotFields{"s", l.At("s", LatestTime)}) {
				fmt.Fprint(&got, r.From, r.To)
			}
			if got.String() != want {
				t.Errorf("%s, in a %s log: got %q, want %q", c.types, sort, got.String(), want)
			}
		}
		single := deployedLog("s", 0, c.types)
		merged := NewFieldLog(MergeFieldLogs([]*FieldLog{single, deployedLog("s", 5, c.types)}))
		check(single, "single", c.want)
		check(merged, "merged", c.want)
		check(asReleased(single), "released", c.released)
		check(asReleased(merged), "released, merged", c.released)
	}
}

func TestAWorkerIsNotToldOfAFieldThatWasOnlyRemoved(t *testing.T) {
	l := deployedLog(InputSlot(ActivityKind, "pay"), 0, "Cents Fax ID, Cents ID, Amount id")
	task := Task{Activity: "pay", InputFields: FieldCode("Cents") + FieldCode("Fax") + FieldCode("ID")}
	if got, want := l.InputFieldsOf(&task), FieldCode("Cents")+FieldCode("ID"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

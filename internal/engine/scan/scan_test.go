package scan

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestTextsThatDifferOnlyInIDsAndNumbersHaveOneCause(t *testing.T) {
	for _, c := range []struct {
		a, b string // at the keys "oak" and "red elm"
		same bool
	}{
		{"dial tcp 10.4.0.17:9100: refused", "dial tcp 10.4.0.3:80: refused", true},
		{"there is no wallet/yew", "there is no wallet/ash", true},
		{"thank of wallet/oak was given up", "thank of wallet/red elm was given up", true},
		{"oak has no money", "red elm has no money", true},
		{`unknown user "Ann Lee"`, `unknown user "bob"`, true},
		{"order 6f1c2a9e-aaaa-4bbb took 1.5s", "order o-7 took 20ms", true},
		{"panic: boom\nmain.a()", "panic: boom\nmain.b()", true},
		{"dial tcp 10.4.0.17:9100: refused", "dial tcp 10.4.0.17:9100: timeout", false},
		{"no sextant", "no compass", false},
		{"there is no wallet/yew", "there is no stock/yew", false},
	} {
		a := CauseOf(msg.ConditionFailed, msg.Ref{Kind: "k", Key: "oak"}, "", reasonError(c.a))
		b := CauseOf(msg.ConditionFailed, msg.Ref{Kind: "k", Key: "red elm"}, "", reasonError(c.b))
		if (a == b) != c.same {
			t.Errorf("%q and %q: got the same cause: %v, want %v", c.a, c.b, a == b, c.same)
		}
	}
}

func TestPagesTogetherAreTheSortedList(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	rows := make([]msg.Row, 200)
	for n := range rows {
		rows[n].Place = msg.Place{Time: msg.Time(random.IntN(20)), Ref: msg.Ref{Kind: "k", Key: fmt.Sprint(n)}}
	}
	want := slices.SortedFunc(slices.Values(rows), func(a, b msg.Row) int { return a.Compare(&b.Place) })
	for _, q := range []msg.Survey{{Limit: 1}, {Limit: 7}, {Limit: 7, Descending: true}, {Limit: 500}} {
		var got []msg.Row
		for len(got) < len(rows) {
			sum := Sum{Survey: q}
			sum.Add(&msg.Findings{Rows: rows})
			sum.Cut()
			got, q.After = append(got, sum.Rows...), sum.Rows[len(sum.Rows)-1].Place
		}
		if q.Descending {
			slices.Reverse(got)
		}
		if !slices.Equal(got, want) {
			t.Errorf("pages of %d, descending %v: got %v, want %v", q.Limit, q.Descending, got, want)
		}
	}
}

func TestSupersededRunIsExpectedUnlessItsCleanupFails(t *testing.T) {
	if !IsExpected(nil, msg.Errorf(msg.CodeSuperseded, "newer work came")) || IsExpected(nil, msg.Errorf(msg.CodeSuperseded, "newer work came; cleanup: failed")) {
		t.Error("want only the plain error of a debounce to be expected")
	}
}

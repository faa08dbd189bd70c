package survey

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

func TestLargestTokenIsWithinItsBoundAndNamesItsOldestRows(t *testing.T) {
	kind, long := strings.Repeat("w", msg.NameBytesMax), strings.Repeat("k", msg.KeyBytesMax-6)
	rows := make([]msg.Row, targetsMax)
	for n := range rows {
		rows[n].Place = msg.Place{Time: msg.Time(n + 1), Ref: msg.Ref{Kind: "w", Key: "k"}}
		if n < 1000 {
			rows[n].Ref = msg.Ref{Kind: kind, Key: fmt.Sprintf("%s%06d", long, n)}
		}
	}
	second := answer.Target{Kind: kind, Key: rows[1].Ref.Key}

	token := selectionOf(each(rows, func(row *msg.Row) *msg.Place { return &row.Place })).Token
	set, ok := ParseRowSet(token)
	if !ok || len(token) > TokenBytesMax {
		t.Fatalf("got a token of %d bytes whose validity is %t, want a valid one of at most %d", len(token), ok, TokenBytesMax)
	}

	var result answer.Bulk
	kept := set.keep(slices.Delete(rows[:targetsMax-1], 1, 2), &result)
	if len(kept) != targetsMax-2 || result.Changed != 2 || !slices.Equal(result.ChangedRows, []answer.Target{second}) {
		t.Errorf("got %d rows and %d changed ones with %d names, want all but two, and the name of the older one", len(kept), result.Changed, len(result.ChangedRows))
	}
}

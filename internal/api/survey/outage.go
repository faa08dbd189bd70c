package survey

import (
	"cmp"

	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/engine/scan"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// textsMax bounds the texts of a trouble. The list of its runs has all.
const textsMax = 20

// joinOutages joins the tallies of each outage, and returns the most frequent texts of the joined ones. Both are
// sorted by their counts. An outage with one text keeps the cause of that text, which nodes of all releases know.
func joinOutages(tallies []msg.Tally) ([]msg.Tally, map[msg.Cause][]answer.TroubleText) {
	largestFirst := func(a, b msg.Tally) int { return cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(a.Cause, b.Cause)) }
	sorting.Slice(tallies, largestFirst)

	uses := map[msg.Cause]int{}
	for n := range tallies {
		uses[tallies[n].Cause]++ // two activities may fail with one text
		uses[scan.OutageOf(&tallies[n])]++
	}

	texts := map[msg.Cause][]answer.TroubleText{}
	for n := range tallies {
		t := &tallies[n]
		joint := scan.OutageOf(t)
		sharesText := uses[t.Cause] > 1

		// The cause of a shared text would also select the runs of another tally.
		if sharesText {
			t.Cause = scan.ExactCauseOf(t)
		}

		if joint == 0 || (uses[joint] == 1 && !sharesText) {
			continue
		}
		if uses[joint] > 1 && len(texts[joint]) < textsMax {
			texts[joint] = append(texts[joint], answer.TroubleText{Cause: causeText(t.Cause), Count: t.Count, Key: t.Key, Message: errorOf(t.Err).Message})
		}
		t.Cause = joint
	}

	var sum scan.Sum
	sum.Add(&msg.Findings{Tallies: tallies})
	sorting.Slice(sum.Tallies, largestFirst)
	return sum.Tallies, texts
}

package crossing

import (
	"encoding/json"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// Fate tells how the start of one run of a remote child has ended. Its journal has that, because each End is the result of
// a step, and only this file reads it there. The zero value is the fate of a run without entries.
type Fate struct {
	IsAccepted bool         // the other application has accepted a start, even if its run has failed
	Last       End          // zero if no start has ended
	Relation   msg.Relation // to the run in the other application, as the last end that knows it tells; may be empty
}

// FateOf returns the fate in the journal of a remote child.
func FateOf(journal [][]byte) (f Fate) {
	for _, entry := range journal {
		f.Add(entry)
	}
	return f
}

// Add takes the next encoded entry of the journal into account.
func (f *Fate) Add(encoded []byte) {
	entry, _ := msg.DecodeEntry(encoded) // An unreadable entry has no deliveries.
	for _, d := range entry.Deliveries {
		if d.Kind != msg.DeliveryOutcome || d.Err != nil {
			continue
		}
		f.IsAccepted = true

		var end End
		if json.Unmarshal(d.Payload.Body, &end) != nil {
			continue
		}
		f.Last = end
		if end.Own {
			f.Relation = msg.RelationStarted
		} else if end.Status != Unknown {
			f.Relation = msg.RelationJoined
		}
	}
}

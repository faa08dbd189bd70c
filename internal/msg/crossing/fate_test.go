package crossing

import (
	"fmt"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestFateFollowsFromTheEndsInAJournal(t *testing.T) {
	end := func(body string) msg.Delivery {
		return msg.Delivery{Kind: msg.DeliveryOutcome, Payload: msg.Payload{Body: []byte(body)}}
	}
	input := msg.Delivery{Kind: msg.DeliveryStart, Payload: msg.Payload{Body: []byte(`{"status":"completed","own":true}`)}}
	refusal := msg.Delivery{Kind: msg.DeliveryOutcome, Err: msg.Invalid("refused")}
	own := end(`{"status":"failed","own":true}`)
	joined := end(`{"status":"completed"}`)
	lost := end(fmt.Sprintf(`{"status":%q}`, Unknown))

	for _, c := range []struct {
		name       string
		deliveries []msg.Delivery
		isAccepted bool
		status     string
		relation   msg.Relation
	}{
		{"an input is no end", nil, false, "", ""},
		{"refused", []msg.Delivery{refusal}, false, "", ""},
		{"started", []msg.Delivery{own}, true, "failed", msg.RelationStarted},
		{"joined after a refusal", []msg.Delivery{refusal, joined}, true, Completed, msg.RelationJoined},
		{"lost", []msg.Delivery{lost}, true, Unknown, ""},
		{"lost after an end", []msg.Delivery{own, lost}, true, Unknown, msg.RelationStarted},
	} {
		journal := [][]byte{msg.AppendEntry(nil, &msg.Entry{Deliveries: []msg.Delivery{input}})}
		for _, d := range c.deliveries {
			journal = append(journal, msg.AppendEntry(nil, &msg.Entry{Deliveries: []msg.Delivery{d}}))
		}

		if got := FateOf(journal); got.IsAccepted != c.isAccepted || got.Last.Status != c.status || got.Relation != c.relation {
			t.Errorf("%s: got %+v, want %v, the status %q and the relation %q", c.name, got, c.isAccepted, c.status, c.relation)
		}
	}
}

package viewsink

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/broker/brokertest"
)

func TestFormerOwnerWritesNoRowBehindThoseOfThePresentOne(t *testing.T) {
	for name, c := range map[string]struct {
		incarnation int64 // of the present owner
		moved       error
	}{"a later incarnation": {2, nil}, "a later set": {1, errors.New("the feed has changed")}} {
		var b brokertest.Memory
		_, _ = b.CreateTopic(t.Context(), "t", 1, 1) // never fails
		former := &brokerTopic{Claim: Claim{"s", "v", 1}, conn: &b, name: "t", fenced: true, confirm: func(context.Context) error { return nil }}
		present := *former
		present.Incarnation = c.incarnation
		write := func(to *brokerTopic) bool { return to.write(t.Context(), make([]broker.Record, 1)) == nil }
		got := []bool{write(former), write(&present)}
		former.confirm = func(context.Context) error { return c.moved }
		got = append(got, write(former), write(former), write(&present), write(&present)) // the second of each has a new writer
		if want := []bool{true, true, false, false, false, true}; !slices.Equal(got, want) || len(b.Records("t")) != 3 {
			t.Errorf("%s: got the successes %v and %d records, want %v and 3", name, got, len(b.Records("t")), want)
		}
	}
}

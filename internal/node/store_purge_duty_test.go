//go:build integration

package node

import (
	"context"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: restarts and refusals cause no needless purges or notices. Method: a duty without a running node.

// oneRow is a store for the row of a duty.
type oneRow struct {
	rows.Store
	value []byte
}

func (s *oneRow) Get(string) ([]byte, bool, error) { return s.value, s.value != nil, nil }
func (s *oneRow) Write(c []rows.Change) error      { s.value = c[0].Value; return nil }
func (*oneRow) Publish([]host.Checkpoint) error    { return nil }

func TestNextOwnerKeepsTheTimesOfADuty(t *testing.T) {
	for _, want := range []dutyState{{oldest: 1, fresh: 1, began: 3}, {oldest: 1, fresh: 1, newest: 2, began: 3}, {began: 3}} {
		d := &duty{Store: new(oneRow), state: want}
		if err := d.Publish(nil); err != nil {
			t.Fatal(err)
		}
		if next, err := openDuty(d.Store, []partition.Recovered{{}}, 9); err != nil || next.state != want {
			t.Errorf("got %+v and %v, want %+v", next, err, want)
		}
	}
}

type firstOfThree struct{ host.Host }

func (firstOfThree) Identity() host.Identity { return host.Identity{Groups: 3} }

func TestPurgeRepeatsOnlyTheRefusedNotice(t *testing.T) {
	var asked []msg.Partition
	g := &group{duty: &duty{state: dutyState{oldest: 1, newest: 1}}}
	g.config.Host = firstOfThree{}
	g.ask = func(_ context.Context, r *msg.Request) (reply msg.Reply) {
		if asked = append(asked, r.Survey.Partition); r.Survey.Partition == 1 {
			reply.Err = msg.Errorf(msg.CodeConflict, "not converted")
		}
		return reply
	}
	c := &compactor{group: g, purging: purging{removed: true, told: map[int]msg.Time{}}}
	for range 2 {
		if c.finish(t.Context()) == nil {
			t.Error("the duty has ended")
		}
	}
	if want := []msg.Partition{1, 2, 1}; !slices.Equal(asked, want) {
		t.Errorf("got notices to %v, want %v", asked, want)
	}
}

package viewsink_test

import (
	"bytes"
	"context"
	"fmt"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
)

// A broker drops the repeat of a row only if it has the same id, also if an upgrade from release 0.4.0 comes between the two.
func TestIDsGetTheirHashBetweenTwoSets(t *testing.T) {
	r := &rig{config: world.Config{Seed: 1}}
	r.onTurn = func(turn *msg.Turn, o *msg.Outcome) { // stores the state as that release does
		for n := range o.Changes {
			o.Changes[n].Value = bytes.Replace(o.Changes[n].Value, []byte(`,"hashes":true`), nil, 1)
		}
		for n := range o.Tasks {
			o.Tasks[n].Input.Body = o.Changes[0].Value
			o.Tasks[n].Due = max(o.Tasks[n].Due, turn.Now.Add(100*time.Millisecond)) // each attempt ends early, to begin the hashes
		}
	}
	hash := regexp.MustCompile(`-[0-9a-f]{16}$`)
	var ids []string // of all attempts
	isAway := false
	result := r.run(func(context.Context) {
		r.broker.Refuse = func(record *broker.Record) error {
			ids = append(ids, record.ID)
			return nil
		}
		r.broker.Fail = func(context.Context, string) error {
			if isAway {
				return errBadRow
			}
			return nil
		}
		r.set("topic")
		r.change("a", "ann")
		r.await("the first row", func() bool { return len(ids) > 1 && r.sink("topic").Lag == 0 })
		isAway = true
		r.change("a", "bob")
		r.await("a problem", func() bool { return r.sink("topic").Problem != "" })
		r.onTurn = nil
		isAway = false
		r.await("the sealed set", func() bool { return r.sink("topic").Problem == "" && r.sink("topic").Lag == 0 })
		r.check(!slices.ContainsFunc(ids, hash.MatchString), "got the ids %v, want no hash yet", ids)
		n := 0
		r.await("a hash", func() bool {
			n++
			r.change("a", fmt.Sprint("user", n))
			return hash.MatchString(ids[len(ids)-1])
		})
	})
	if result.Violation != "" {
		t.Fatal(result.Violation)
	}
}

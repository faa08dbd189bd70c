//go:build integration

package embedding

import (
	"strconv"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: a pass that gets the child of an earlier pass is parked, unless its start has a policy or no outcome.

func TestChildOfAnEarlierPassParksOnlyAStartWithoutAPolicy(t *testing.T) {
	type start func(ctx flow, pass string) error
	calls := func(policy holdfast.ConflictPolicy) start {
		return func(ctx flow, _ string) error { return errorOf(child.Call(ctx, "c", "", holdfast.OnConflict(policy))) }
	}
	for name, c := range map[string]struct {
		start  start
		runs   int
		parked bool
	}{
		"a fixed ID":                {func(ctx flow, _ string) error { return errorOf(child.Call(ctx, "c", "")) }, 1, true},
		"a refusal that is ignored": {func(ctx flow, pass string) error { _, _ = child.Call(ctx, "c", pass); return nil }, 1, true},

		"Attach":                 {calls(holdfast.Attach), 1, false},
		"Replace with one input": {calls(holdfast.Replace), 1, false},
		"a sent start":           {func(ctx flow, _ string) error { child.Send(ctx, "c", ""); return nil }, 1, false},
		"RejectIfOpen":           {calls(holdfast.RejectIfOpen), 7, false},
		"RenewIfFailed":          {calls(holdfast.RenewIfFailed), 1, false},
		"a sent Renew":           {func(ctx flow, _ string) error { child.Send(ctx, "c", "", renew); return nil }, 7, false},
		"an empty ID":            {func(ctx flow, _ string) error { return errorOf(child.Call(ctx, "", "")) }, 7, false},
		"an ID for each pass":    {func(ctx flow, pass string) error { return errorOf(child.Call(ctx, pass, "")) }, 7, false},
		"Replace with the pass": {func(ctx flow, pass string) error {
			return errorOf(child.Call(ctx, "c", pass, holdfast.OnConflict(holdfast.Replace)))
		}, 7, false},
	} {
		loop := holdfast.NewLoop[int]("loop")
		for _, parent := range []string{"job", "loop"} {
			t.Run(name+" in a "+parent, func(t *testing.T) {
				inBubble(t, func(t *testing.T, r *rig) {
					var y tally
					pass := func(ctx flow, number *int) (bool, error) {
						*number++
						if err := c.start(ctx, strconv.Itoa(*number)); err != nil {
							return false, err
						}
						return *number == 7, ctx.Sleep(time.Second)
					}
					r.start(appOf(y.work(), loop.Handle(pass), child.Handle(func(ctx flow, _ string) (string, error) { return work.Call(ctx, "") }),
						job.Handle(func(ctx flow, in string) (string, error) {
							number := must(strconv.Atoi(in))
							if done, err := pass(ctx, &number); done || err != nil {
								return "", err
							}
							return job.Tail(ctx, ctx.ID(), strconv.Itoa(number))
						})))

					got := r.send("POST /v1/workflows/"+parent+"/1?wait=1m", map[string]string{"job": `"0"`, "loop": "0"}[parent])
					if c.parked {
						matches(t, r.log.String(), `old_child_test.go:\d+: child child/c has ended in an earlier run or pass`)
						matches(t, r.send("GET /v1/workflows/"+parent+"/1", ""), `"parked"`)
					} else {
						matches(t, got, `"completed"`)
					}
					equal(t, y.of(""), c.runs)
				})
			})
		}
	}
}

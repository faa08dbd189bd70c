//go:build integration

package embedding

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
)

// Goal: a pass that gets the child of an earlier pass is logged once, and a pass whose child runs is not.

func TestChildOfAnEarlierPassIsLoggedOnce(t *testing.T) {
	type start func(ctx flow, pass string) error
	calls := func(policy holdfast.ConflictPolicy) start {
		return func(ctx flow, _ string) error { return errorOf(child.Call(ctx, "c", "", holdfast.OnConflict(policy))) }
	}
	for name, c := range map[string]struct {
		start          start
		runs, warnings int
	}{
		"a fixed ID":                {calls(holdfast.Attach), 1, 1},
		"Replace with one input":    {calls(holdfast.Replace), 1, 1},
		"a refusal that is ignored": {func(ctx flow, pass string) error { _, _ = child.Call(ctx, "c", pass); return nil }, 1, 1},
		"a sent start":              {func(ctx flow, _ string) error { child.Send(ctx, "c", ""); return nil }, 1, 1},

		"RejectIfOpen":        {calls(holdfast.RejectIfOpen), 7, 0},
		"RenewIfFailed":       {calls(holdfast.RenewIfFailed), 1, 0},
		"a sent Renew":        {func(ctx flow, _ string) error { child.Send(ctx, "c", "", renew); return nil }, 7, 0},
		"an empty ID":         {func(ctx flow, _ string) error { return errorOf(child.Call(ctx, "", "")) }, 7, 0},
		"an ID for each pass": {func(ctx flow, pass string) error { return errorOf(child.Call(ctx, pass, "")) }, 7, 0},
		"Replace with the pass": {func(ctx flow, pass string) error {
			return errorOf(child.Call(ctx, "c", pass, holdfast.OnConflict(holdfast.Replace)))
		}, 7, 0},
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

					matches(t, r.send("POST /v1/workflows/"+parent+"/1?wait=1m", map[string]string{"job": `"0"`, "loop": "0"}[parent]), `"completed"`)
					equal(t, y.of(""), c.runs)
					warning := fmt.Sprintf(`OnConflict(RejectIfOpen)" kind=%s key=1 child=child/c`, parent)
					equal(t, strings.Count(r.log.String(), "ended child"), c.warnings)
					equal(t, strings.Count(r.log.String(), warning), c.warnings)
				})
			})
		}
	}
}

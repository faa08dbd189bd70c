//go:build integration

package world_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// rulesWitness is a program that notes the rules of each turn of a workflow.
type rulesWitness struct {
	program.Program
	seen *[]msg.Rules
}

func (p rulesWitness) Turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	if t.Mode == msg.ModeWorkflow {
		*p.seen = append(*p.seen, t.Rules)
	}
	return p.Program.Turn(ctx, t)
}

// rulesOfALongRun returns the rules of each turn of one run, in a world with crashes.
func rulesOfALongRun(t *testing.T, c world.Config) (seen []msg.Rules) {
	doze := holdfast.NewWorkflow[int, holdfast.Void]("doze")
	app := holdfast.NewApp("dozing", doze.Handle(func(ctx *holdfast.WorkflowContext, times int) (holdfast.Void, error) {
		for range times {
			if err := ctx.Sleep(time.Second); err != nil {
				return holdfast.None, err
			}
		}
		return holdfast.None, nil
	}))
	c.Program = rulesWitness{app.Program(), &seen}
	c.Rates = fault.Rates{fault.Crash: 0.005}
	w := world.New(c)
	w.Go("caller", func(c *world.Client) {
		door := holdfast.NewClient(c.Conn()).With(c.Context())
		insist(w, c, "doze", func() error {
			_, err := doze.Submit(door, "run", 50)
			return err
		})
		c.Sleep(time.Minute)
	})
	if r := w.Run(); r.Violation != "" {
		t.Fatalf("seed %d: %s", c.Seed, r.Violation)
	}
	return seen
}

func TestOpenRunGetsTheNewRulesOnceAtAMomentOfTheSeed(t *testing.T) {
	moments := map[int]bool{}
	for seed := range uint64(20) {
		seen := rulesOfALongRun(t, world.Config{Seed: seed, RaisesRules: true})
		if !slices.IsSorted(seen) {
			t.Errorf("seed %d: got the rules %v, want no way back", seed, seen)
		}
		if turn := slices.Index(seen, msg.RulesNewest); turn > 0 {
			moments[turn] = true
		}
	}
	if len(moments) < 3 {
		t.Errorf("got raises before the turns %v, want at least three different ones", moments)
	}
	if seen := rulesOfALongRun(t, world.Config{}); slices.Contains(seen, msg.RulesUnified) {
		t.Errorf("got the rules %v without RaisesRules, want only the new ones", seen)
	}
}

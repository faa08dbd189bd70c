package cloudstate_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/program/topic"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/world"
	"github.com/holdfast-io/holdfast/internal/testkit/world/fault"
)

// Goal: a source gives each event of a log to the entity with its key, once and in the order of the log's entity. Method:
// entities commit events in a simulated node or cluster with all faults. The source is small, is paused, deleted and made
// again, and gets the descriptors late. Commits name the present export, an earlier one, or none.

type projecting struct {
	exporting
	random  *rand.Rand
	exports []string
	want    map[string][]string // ids of events, by user and entity
}

func projection() program.Program {
	var parts []holdfast.Part
	for _, kind := range []string{"earlier", "user"} {
		parts = append(parts, holdfast.NewUpdate[struct{}, int](holdfast.NewEntity[[]string](kind), "add").Handle(func(ctx *holdfast.UpdateContext[[]string], _ struct{}) (int, error) {
			ctx.State = append(ctx.State, ctx.Header("ce-id"))
			return 0, nil
		}))
	}
	return holdfast.NewApp("users", parts...).Program()
}

// sell commits events. Some have a type that the source skips.
func (x *projecting) sell(count int) {
	for range count {
		n, user := x.random.IntN(3), fmt.Sprint(x.random.IntN(2))
		x.counts[n]++
		event := cloudstate.Any{Type: "type.googleapis.com/t.Sale", Value: []byte("\x0a\x01" + user)}
		if key := fmt.Sprint(user, " e", n); x.random.IntN(5) > 0 {
			x.want[key] = append(x.want[key], fmt.Sprintf("e%d/%d", n, x.counts[n]))
		} else {
			event.Type = "type.googleapis.com/t.Other"
		}
		c := &cloudstate.Commit{Base: cloudstate.Version(x.counts[n] - 1), Next: cloudstate.Version(x.counts[n]), Events: []cloudstate.Any{event}}
		x.call(loggedEntity(n), cloudstate.HandlerCommit, c, cloudstate.ExportHeader(x.exports[x.random.IntN(len(x.exports))]))
	}
}

// play ignores errors, since Do fails the world.
func (x *projecting) play(operator connect.Operator) {
	ctx, describedAt := x.client.Context(), x.random.IntN(2)
	for round, kind := range []string{"earlier", "user"} {
		if x.sell(7); round > 0 {
			_ = operator.DeleteSource(ctx, "s", true)
		}
		rule := connect.SourceRule{From: exportedLog, Type: "Sale", Key: "data.userId", To: "entity/" + kind + "/add"}
		if err := operator.SetSource(ctx, "s", rule); err != nil {
			x.world.Fail("set the source: %v", err)
		}
		s, _ := operator.LogExport(ctx, "s", exportedLog)
		x.exports = append(x.exports, s.ID)
		if x.sell(4); round == describedAt {
			x.call(cloudstate.SchemaRef("app"), cloudstate.HandlerDescribe, &cloudstate.Schema{Descriptors: cloudstate.DescriptorsForTest()})
		}
		_ = operator.PauseSource(ctx, "s")
		x.sell(2)
		if x.random.IntN(2) == 0 {
			x.deleteAndSet(operator, rule)
		}
		_ = operator.ResumeSource(ctx, "s")
		for n := range x.counts {
			x.call(loggedEntity(n), cloudstate.HandlerFollow, new(cloudstate.Exporter(s.ID)))
		}
	}
	for ; ; x.client.Sleep(10 * time.Second) { // until the world's patience ends
		if s, _ := operator.Source(ctx, "s"); int(s.Taken+s.Skipped) >= x.counts[0]+x.counts[1]+x.counts[2] {
			if *s.Lag > 0 || s.Problem != "" {
				x.world.Fail("the source has all events, but shows the lag %d and the problem %q", *s.Lag, s.Problem)
			}
			return
		}
	}
}

// deleteAndSet deletes the paused source without force, so each entity must keep its place.
func (x *projecting) deleteAndSet(operator connect.Operator, rule connect.SourceRule) {
	ctx := x.client.Context()
	for s, _ := operator.Source(ctx, "s"); s.Open > 0; s, _ = operator.Source(ctx, "s") {
		x.client.Sleep(time.Second)
	}
	_ = operator.DeleteSource(ctx, "s", false)
	x.sell(3)
	x.client.Sleep(time.Minute)
	_ = operator.SetSource(ctx, "s", rule)
}

func (x *projecting) check(s world.State) error {
	for _, key := range []string{"0 e0", "0 e1", "0 e2", "1 e0", "1 e1", "1 e2"} {
		var got []string
		_ = json.Unmarshal(s.Entity("user", key[:1]).Root.Body, &got) // it may not exist
		if got = slices.DeleteFunc(got, func(id string) bool { return !strings.HasPrefix(id, key[2:]) }); !slices.Equal(got, x.want[key]) {
			return fmt.Errorf("user %s has %q, want %q", key[:1], got, x.want[key])
		}
	}
	return nil
}

func TestSourceGetsEachEventOfALogOnceInEveryWorld(t *testing.T) {
	crashes, refusals := 0, 0
	for seed := range uint64(max(*seeds, fulltest.Count(4, 24))) {
		x := &projecting{random: rand.New(rand.NewPCG(seed, 0)), exports: []string{""}, want: map[string][]string{}}
		config := connect.Config{App: projection().Describe(), EventLogs: true, Limits: connect.Limits{Batch: 2, Open: 3}}
		c := world.Config{Seed: seed, Rates: fault.All(), Calm: time.Minute, Patience: time.Hour, NewProgram: func(int) program.Program {
			return program.Join(projection(), &x.exporting, topic.New(topic.Config{}), connect.New(config))
		}}
		if c.Program = c.NewProgram(0); seed%4 == 3 {
			c.Nodes = 3
		}
		x.world = world.New(c)
		x.world.Go("proxy", func(c *world.Client) {
			x.client, c.Stays = c, true
			x.play(connect.Operator{Door: x, Config: &config})
		})
		x.world.Eventually("the users have each event", x.check)
		r := x.world.Run()
		if crashes, refusals = crashes+r.Crashes, refusals+x.refusals; r.Violation != "" {
			t.Fatalf("seed %d: %s", seed, r.Violation)
		}
	}
	if crashes == 0 || refusals == 0 {
		t.Errorf("got %d crashes and %d refusals, want some of each", crashes, refusals)
	}
}

//go:build integration

package scenarios

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a deployment may change the varying fields of an input, and nothing else. Method: a run passes a prompt
// to a step and waits; other code then continues it.

type prompt struct {
	System, Question string
	Turns            []promptTurn
}

type promptTurn struct{ Text, Stamp string }

// prompter is a version of the workflow post.
type prompter struct {
	step    string // one of promptSteps
	prompt  prompt
	options []holdfast.HandleOption
	delay   time.Duration // of a message
}

var promptSteps = []string{"activity", "local", "sent activity", "call", "message", "child", "signal", "event"}

func (v prompter) parts() []holdfast.Part {
	desks := holdfast.NewEntity[int]("desk")
	post, helper := holdfast.NewWorkflow[void, int]("post"), holdfast.NewWorkflow[prompt, void]("helper", v.options...)
	onward, hint := holdfast.NewSignal[int](post, "onward"), holdfast.NewSignal[prompt](helper, "hint", v.options...)
	model := holdfast.NewActivity[prompt, void]("model", v.options...)
	take := holdfast.NewUpdate[prompt, void](desks, "take", v.options...)
	asked := holdfast.NewEvent("asked", func(prompt) []holdfast.Ref { return []holdfast.Ref{desks.Ref("d")} }, v.options...)
	steps := map[string]func(*holdfast.WorkflowContext){
		"activity":      func(ctx *holdfast.WorkflowContext) { model.Start(ctx, v.prompt) },
		"local":         func(ctx *holdfast.WorkflowContext) { model.Start(ctx, v.prompt, holdfast.Local()) },
		"sent activity": func(ctx *holdfast.WorkflowContext) { model.Send(ctx, v.prompt) },
		"call":          func(ctx *holdfast.WorkflowContext) { take.Start(ctx, "d", v.prompt) },
		"message":       func(ctx *holdfast.WorkflowContext) { take.Send(ctx, "d", v.prompt, holdfast.After(v.delay)) },
		"child":         func(ctx *holdfast.WorkflowContext) { helper.Start(ctx, "h", v.prompt) },
		"signal":        func(ctx *holdfast.WorkflowContext) { hint.Send(ctx, "h", v.prompt) },
		"event":         func(ctx *holdfast.WorkflowContext) { asked.Send(ctx, v.prompt) },
	}
	return []holdfast.Part{
		model.Handle(func(context.Context, prompt) (void, error) { return void{}, nil }),
		take.Handle(func(*holdfast.UpdateContext[int], prompt) (void, error) { return void{}, nil }),
		helper.Handle(func(*holdfast.WorkflowContext, prompt) (void, error) { return void{}, nil }),
		holdfast.On(desks, asked, func(*holdfast.EventContext[int], prompt) error { return nil }),
		post.Handle(func(ctx *holdfast.WorkflowContext, _ void) (int, error) {
			steps[v.step](ctx)
			return onward.Receive(ctx).Await(ctx)
		}),
	}
}

// wantParked checks the reason of a run that other code has continued. An empty one means that the run ends.
func wantParked(t *testing.T, before, after prompter, want string) {
	t.Helper()
	reply, reason := postAfter(t, before.parts(), after.parts()), ""
	if len(reply.Parked) > 0 {
		reason = reply.Parked[0].Reason
	}
	if (want == "") != (reply.Workflow.Status == msg.WorkflowCompleted) || !strings.Contains(reason, want) {
		t.Errorf("got a run that is %v, with the reason %q; want %q", reply.Workflow.Status, reason, want)
	}
}

func declaredWith(list ...holdfast.HandleOption) []holdfast.HandleOption { return list }

func promptOf(system, stamp string, turns int) prompt {
	p := prompt{System: system, Question: strings.Repeat("why? ", 60)}
	for n := range turns {
		p.Turns = append(p.Turns, promptTurn{fmt.Sprint("turn ", n), stamp})
	}
	return p
}

func TestOnlyVaryingFieldsMayChange(t *testing.T) {
	for _, step := range promptSteps {
		for _, turns := range []int{1, 300} {
			t.Run(fmt.Sprint(step, " ", turns), func(t *testing.T) {
				before := prompter{step: step, prompt: promptOf("be brief", "a", turns), options: declaredWith(holdfast.Varies("system", "Turns.Stamp"))}
				after := before
				after.prompt = promptOf(strings.Repeat("be kind ", 900), "b", turns)
				wantParked(t, before, after, "")
				after.prompt.Question = "how?"
				wantParked(t, before, after, "Question was")
				before.options, after.options = declaredWith(holdfast.Varies()), declaredWith(holdfast.Varies())
				wantParked(t, before, after, "")
			})
		}
	}
}

func TestVariesHidesNoOtherStepAndNoOption(t *testing.T) {
	for _, varies := range []holdfast.HandleOption{holdfast.Varies(), holdfast.Varies("System")} {
		for _, turns := range []int{1, 300} {
			before := prompter{step: "message", prompt: promptOf("be brief", "a", turns), options: declaredWith(varies), delay: time.Hour}
			after := before
			after.prompt.System, after.delay = "be kind", time.Minute
			wantParked(t, before, after, "option")
			after.step = "activity"
			wantParked(t, before, after, "was recorded as send desk/d take")
		}
	}
}

func TestVariesCoversStepsFromBeforeIt(t *testing.T) {
	for _, c := range []struct {
		step  string
		turns int
		stamp string
		want  string
	}{
		{"activity", 1, "b", ""},
		{"call", 1, "b", ""},
		{"activity", 300, "a", ""},
		{"activity", 300, "b", "Turns was"}, // the outline has one checksum for all turns
		{"call", 300, "a", "recorded before Varies"},
	} {
		before := prompter{step: c.step, prompt: promptOf("be brief", "a", c.turns)}
		after := prompter{step: c.step, prompt: promptOf(strings.Repeat("be kind ", 900), c.stamp, c.turns), options: declaredWith(holdfast.Varies("System", "Turns.Stamp"))}
		wantParked(t, before, after, c.want)
	}
}

func TestFieldsVaryInAnotherCodec(t *testing.T) {
	for _, turns := range []int{1, 300} {
		before := prompter{step: "activity", prompt: promptOf("be brief", "a", turns), options: declaredWith(holdfast.Varies("System"), holdfast.WithCodec(parcelCodec{}))}
		after := before
		after.prompt.System = "be kind"
		wantParked(t, before, after, "")
		after.prompt.Question = "how?"
		wantParked(t, before, after, "another input")
	}
}

func TestMisplacedVariesIsRefused(t *testing.T) {
	err := holdfast.NewApp("app", prompter{options: declaredWith(holdfast.Varies("Systems"))}.parts()...).Validate()
	for _, name := range []string{"activity model", "update desk/take", "workflow helper", "signal helper/hint", "event asked"} {
		want := name + `: the option Varies does not fit scenarios.prompt: it has no field "Systems"; the names in JSON are System, Question, Turns`
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	err = holdfast.NewApp("app", holdfast.NewEntity[prompt]("desk", holdfast.Varies()).Options(holdfast.EntityOptions[prompt]{})).Validate()
	if err == nil || !strings.Contains(err.Error(), "kind desk: Varies is an option of a declaration with an input") {
		t.Errorf("on an entity: got %v", err)
	}
}

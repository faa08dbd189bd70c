//go:build integration

package scenarios

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// Goal: a run stays on the edition with which it began. Method: runs wait for a signal across deployments.

var (
	letter     = holdfast.NewWorkflow[void, string]("letter")
	letterSeal = holdfast.NewSignal[int](letter, "seal")
)

// letterOf returns an edition whose steps no other one has.
func letterOf(edition int) func(*holdfast.WorkflowContext, void) (string, error) {
	return func(ctx *holdfast.WorkflowContext, _ void) (string, error) {
		letterSeal.Send(ctx, fmt.Sprint("other ", edition), 0)
		_, err := letterSeal.Receive(ctx).Await(ctx)
		return fmt.Sprint("edition ", edition), err
	}
}

func (p *plant) idle() { p.runUntil(func() bool { return len(p.work) == 0 }) }

// tell sends a request that is no repeat of an earlier one, and returns the description of its run when all is done.
func (p *plant) tell(op msg.Operation, run holdfast.Ref, handler, body string) msg.Reply {
	p.t.Helper()
	q := ask(op, run, handler, body)
	q.Identity = msg.Identity{}
	if reply := p.request(q); reply.Err != nil {
		p.t.Fatal(reply.Err)
	}
	p.idle()
	return p.request(ask(msg.OperationDescribe, run, "", ""))
}

func TestEachRunEndsInItsOwnEditionAlsoAfterARollback(t *testing.T) {
	for _, facts := range []bool{false, true} {
		second := letter.Handle(letterOf(2)).Edition(2).Earlier(1, letterOf(1))
		third := letter.Handle(letterOf(3)).Edition(3).Earlier(2, letterOf(2)).Earlier(1, letterOf(1))
		first := letter.Handle(letterOf(1))
		p := newPlant(t, 0, first)
		p.marked = !facts
		for n, part := range []holdfast.Part{first, second, third} {
			p.deploy([]holdfast.Part{part})
			p.tell(msg.OperationSubmit, letter.Ref(fmt.Sprint(n+1)), msg.HandlerRun, "")
		}
		for _, rollback := range []holdfast.Part{second, first} {
			p.deploy([]holdfast.Part{rollback})
			got := p.tell(msg.OperationSubmit, letter.Ref("3"), "seal", "0")
			if len(got.Parked) == 0 || !strings.Contains(got.Parked[0].Reason, "it has edition 3, which this program lacks; deploy the newer code") {
				t.Errorf("after a rollback: got a run that is %v, and parked as %v", got.Workflow.Status, got.Parked)
			}
		}
		p.deploy([]holdfast.Part{third})
		p.tell(msg.OperationSubmit, letter.Ref("1"), "seal", "0")
		p.tell(msg.OperationSubmit, letter.Ref("2"), "seal", "0")
		p.runUntil(func() bool { return p.workflows() == 0 }) // the third has its signals already
		for id, shown := range map[string]int{"1": 0, "2": 2, "3": 3} {
			w := p.request(ask(msg.OperationDescribe, letter.Ref(id), "", "")).Workflow
			if want := `"edition ` + id + `"`; string(w.Output.Body) != want || w.ShownEdition() != shown || len(w.OwnAttributes()) > 0 {
				t.Errorf("got %s and the attributes %v, want %s", w.Output.Body, w.Attributes, want)
			}
		}
	}
}

// firstEntry returns the first entry of a new run.
func firstEntry(t *testing.T, facts bool, part holdfast.Part) (entry []byte, w *msg.Workflow) {
	p := newPlant(t, 0, part)
	p.marked = !facts
	reply := p.tell(msg.OperationSubmit, letter.Ref("a"), msg.HandlerRun, "")
	reply.State.Fields.Items(msg.JournalField, func(_ int, item []byte) bool {
		entry = item
		return false
	})
	return entry, reply.Workflow
}

func TestOnlyALaterEditionIsRecorded(t *testing.T) {
	plain, _ := firstEntry(t, true, letter.Handle(letterOf(1)))
	if numbered, w := firstEntry(t, true, letter.Handle(letterOf(1)).Edition(1)); !bytes.Equal(numbered, plain) || len(w.Attributes) > 0 {
		t.Errorf("with Edition(1): got the entry %q and the attributes %v, want %q and none", numbered, w.Attributes, plain)
	}
	for facts, want := range map[bool][]msg.StepKind{true: {msg.StepPatch, msg.StepSend}, false: {msg.StepPatch, msg.StepLocal, msg.StepSend}} {
		item, _ := firstEntry(t, facts, letter.Handle(letterOf(2)).Edition(2))
		entry, err := msg.DecodeEntry(item)
		var got []msg.StepKind
		for _, step := range entry.Steps {
			got = append(got, step.Kind)
		}
		if err != nil || !slices.Equal(got, want) || entry.Steps[0].Name != "edition 2" {
			t.Errorf("newest format %v: got %v, %v; want the steps %v", facts, entry.Steps, err, want)
		}
	}
}

func TestPatchWithTheNameOfAnEditionIsNone(t *testing.T) {
	item, _ := firstEntry(t, true, letter.Handle(func(ctx *holdfast.WorkflowContext, in void) (string, error) {
		ctx.Patch("edition 2")
		return letterOf(1)(ctx, in)
	}))
	if got := msg.EditionOf(msg.Journal{item}); got != msg.FirstEdition {
		t.Errorf("got %v, want the first", got)
	}
}

func TestNextPassAndNewChildTakeTheNewestEdition(t *testing.T) {
	round := holdfast.NewLoop[[]string]("round")
	next := holdfast.NewSignal[bool](round, "next")
	passOf := func(edition int) func(*holdfast.WorkflowContext, *[]string) (bool, error) {
		return func(ctx *holdfast.WorkflowContext, seen *[]string) (bool, error) {
			done, err := next.Receive(ctx).Await(ctx)
			if err != nil {
				return false, err
			}
			child := letter.Start(ctx, fmt.Sprint("child ", len(*seen)), void{})
			letterSeal.Send(ctx, fmt.Sprint("child ", len(*seen)), 0)
			result, err := child.Await(ctx)
			*seen = append(*seen, fmt.Sprintf("pass of %d, child of %s", edition, result))
			return done, err
		}
	}
	p := newPlant(t, 0, round.Handle(passOf(1)), letter.Handle(letterOf(1)))
	p.tell(msg.OperationSubmit, round.Ref("r"), msg.HandlerRun, "[]")
	p.deploy([]holdfast.Part{round.Handle(passOf(2)).Edition(2).Earlier(1, passOf(1)), letter.Handle(letterOf(5)).Edition(5)})
	if got := p.tell(msg.OperationSubmit, round.Ref("r"), "next", "false").Workflow.ShownEdition(); got != 2 {
		t.Errorf("the second pass shows edition %d, want 2", got)
	}
	got := p.tell(msg.OperationSubmit, round.Ref("r"), "next", "true").Workflow.Output.Body
	if want := `["pass of 1, child of edition 5","pass of 2, child of edition 5"]`; string(got) != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestMistakesInEditionsAreRefused(t *testing.T) {
	type named func(*holdfast.WorkflowContext, void) (string, error)
	fn := letterOf(1)
	if err := holdfast.NewApp("app", letter.Handle(fn).Edition(20261230).Earlier(7, named(fn))).Validate(); err != nil {
		t.Error(err)
	}
	for want, part := range map[string]holdfast.Part{
		"Edition is 0; want a number from 1":                        letter.Handle(fn).Edition(0),
		"Edition is set twice":                                      letter.Handle(fn).Edition(2).Edition(3),
		"the earlier edition is 0":                                  letter.Handle(fn).Edition(2).Earlier(0, fn),
		"the earlier edition 1 is not below the newest, which is 1": letter.Handle(fn).Earlier(1, fn),
		"the earlier edition 3 is not below the newest, which is 2": letter.Handle(fn).Edition(2).Earlier(3, fn),
		"edition 1 is bound twice":                                  letter.Handle(fn).Edition(2).Earlier(1, fn).Earlier(1, fn),
		"edition 1: the function is nil":                            letter.Handle(fn).Edition(2).Earlier(1, nil),
		"edition 2: the function is nil":                            letter.Handle(fn).Edition(3).Earlier(2, named(nil)),
		"edition 1: the function is a func(); want a func(":         letter.Handle(fn).Edition(2).Earlier(1, func() {}),
	} {
		if err := holdfast.NewApp("app", part).Validate(); err == nil || !strings.Contains(err.Error(), "workflow letter: "+want) || !strings.Contains(err.Error(), "edition_test.go") {
			t.Errorf("got %v, want %q with its line", err, want)
		}
	}
}

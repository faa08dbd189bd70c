package service

import (
	"fmt"
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/loss"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// This file has the functions of a workflow: its editions, and the end of a pass of a loop.

// Function calls the function of a workflow. It begins with Run.Begin and returns Run.End.
type Function func(r *Run, input msg.Payload) (msg.Payload, *msg.Error)

// Edition is a numbered function of a workflow.
type Edition struct {
	Number int
	At     string
	Run    Function // of an earlier edition
	Err    error    // why that has no Run
}

// newestEdition returns the number of the edition that new runs take.
func (w *Workflow) newestEdition() int {
	if len(w.Newest) == 0 {
		return 1
	}
	return w.Newest[0].Number
}

// withEditions returns the definition of a workflow's newest edition, which has those of the earlier ones. They
// differ from shared only in their functions.
func (p *Program) withEditions(k *servedKind, shared workflow.Definition) *workflow.Definition {
	define := func(number int, run Function) *workflow.Definition {
		d := shared
		d.Edition = msg.Edition(number)
		d.Run = func(x *workflow.Context, input msg.Payload) (msg.Payload, *msg.Error) {
			x.RecordEdition()
			k.setDerived(x, input)
			if k.fake != nil {
				return k.fake(&Run{x, p}, input)
			}
			return run(&Run{x, p}, input)
		}
		return &d
	}
	w := k.workflow()
	newest := define(w.newestEdition(), w.Run)
	newest.Earlier = make(map[msg.Edition]*workflow.Definition, len(w.Earlier))
	for _, e := range w.Earlier {
		newest.Earlier[msg.Edition(e.Number)] = define(e.Number, e.Run)
	}
	return newest
}

// Editions returns the editions that the program binds for a kind, the newest first. Only a workflow has more than one.
func (c *Checker) Editions(kind string) []msg.Edition {
	k := c.program.kinds.Get(kind)
	if k == nil || k.workflow() == nil {
		return []msg.Edition{msg.FirstEdition}
	}
	list := []msg.Edition{k.definition.Edition}
	for _, e := range k.workflow().Earlier {
		list = append(list, msg.Edition(e.Number))
	}
	slices.Sort(list)
	slices.Reverse(list)
	return list
}

// checkEditions finds editions whose numbers are invalid, repeated or out of order, and functions that do not fit.
func (v *validation) checkEditions(d *Handler, w *Workflow) {
	for n, e := range w.Newest {
		switch {
		case n > 0:
			v.mistake(e.At, "workflow %v: Edition is set twice, first at %s", d, w.Newest[0].At)
		case e.Number < 1 || e.Number > int(msg.LastEdition):
			v.mistake(e.At, "workflow %v: Edition is %d; want a number from 1 to %d", d, e.Number, int(msg.LastEdition))
		}
	}
	first := map[int]string{}
	for _, e := range w.Earlier {
		switch {
		case e.Number < 1:
			v.mistake(e.At, "workflow %v: the earlier edition is %d; count from 1", d, e.Number)
		case e.Number >= w.newestEdition():
			v.mistake(e.At, "workflow %v: the earlier edition %d is not below the newest, which is %d; raise that with Edition", d, e.Number, w.newestEdition())
		case first[e.Number] != "":
			v.mistake(e.At, "workflow %v: edition %d is bound twice, first at %s", d, e.Number, first[e.Number])
		default:
			first[e.Number] = e.At
		}
		if e.Err != nil {
			v.mistake(e.At, "workflow %v: edition %d: %v", d, e.Number, e.Err)
		}
	}
}

// HandOn lets a pass whose function has succeeded end with the last value of its state, which is a pointer. The
// state is the result of the loop if done is set, and else the input of the next pass.
func (r *Run) HandOn(loop *Handler, state any, done bool) {
	stored := &loop.Input
	if done {
		stored = &loop.Output
	}
	r.EncodeAtEnd(func() (payload msg.Payload, err error) {
		defer func() {
			if cause := recover(); cause != nil { // in a codec, or in MarshalJSON
				err = fmt.Errorf("encoding it panics: %v", cause)
			}
		}()
		payload, err = stored.Encode(state)
		// The other changes count if the text has them. The text of a refused message may lack each oneof.
		if loss.Is(err) && len(payload.Body) > 0 && !stored.IsMessage() {
			r.WarnOnce("a cleanup or strand has changed a part of a loop's state that is not stored", "error", err)
			return payload, nil
		}
		return payload, err
	})
}

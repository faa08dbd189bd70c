package holdfast

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/holdfast-io/holdfast/internal/program/service"
)

// Edition numbers the function of Handle, from 1; without it the number is 1. A run takes the newest
// edition in its first turn, and keeps it. So to change the steps of a workflow while runs are open,
// raise the number and bind the old function with [WorkflowBinding.Earlier]:
//
//	Chat.Handle(chat).Edition(3).Earlier(2, chatV2).Earlier(1, chatV1)
//
// A tail call, the next pass of a loop and a restart from the beginning or from step 1 take the newest edition.
// A restart from a later step keeps the edition. A run whose edition is not bound is parked until it is.
func (b *WorkflowBinding[In]) Edition(number int) *WorkflowBinding[In] {
	addEdition(b.binding.Workflow, number, position())
	return b
}

//go:noinline
func addEdition(w *service.Workflow, number int, at string) {
	w.Newest = append(w.Newest, service.Edition{Number: number, At: at})
}

// Earlier binds the function of an earlier edition, for the runs that have begun with it. All editions share the
// binding's options, and the app's types and activities. The command "workflow check" says when an edition has
// no open run, and can be deleted.
//
// The function must have the type that Handle takes. The compiler cannot check that; [App.Validate] and
// holdfast-vet do. Validate also refuses a repeated number, and one that is not below that of Edition.
func (b *WorkflowBinding[In]) Earlier(number int, fn any) *WorkflowBinding[In] {
	e := service.Edition{Number: number, At: position()}
	e.Run, e.Err = b.adapt(fn)
	b.binding.Workflow.Earlier = append(b.binding.Workflow.Earlier, e)
	return b
}

// adapter returns WorkflowBinding.adapt for a Handle that takes an F, and makes the workflow's function of it.
//
//go:noinline
func adapter[F, In, Out any](b *service.Binding, whole func(F) func(*WorkflowContext, In) (Out, error)) func(any) (service.Function, error) {
	return func(fn any) (service.Function, error) {
		var typed F
		if err := assignFunction(&typed, fn); err != nil {
			return nil, err
		}
		return workflowFunction(b.Handler, b.Workflow, whole(typed)), nil
	}
}

// assignFunction stores fn at pointer, unless it is nil or has another type.
func assignFunction(pointer, fn any) error {
	got, target := reflect.ValueOf(fn), reflect.ValueOf(pointer).Elem()
	switch {
	case fn != nil && !got.Type().AssignableTo(target.Type()):
		return fmt.Errorf("the function is a %T; want a %v, as for Handle", fn, target.Type())
	case fn == nil || got.IsNil():
		return errors.New("the function is nil")
	}
	target.Set(got)
	return nil
}

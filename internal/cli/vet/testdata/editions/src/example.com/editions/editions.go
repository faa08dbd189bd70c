// Package editions binds the earlier functions of workflows.
package editions

import "github.com/holdfast-io/holdfast"

var (
	chat holdfast.Workflow[string, int]
	poll holdfast.Loop[int]
)

type named func(*holdfast.WorkflowContext, string) (int, error)

func newest(*holdfast.WorkflowContext, string) (int, error) { return 0, nil }
func other(*holdfast.WorkflowContext, string) (bool, error) { return false, nil }
func pass(*holdfast.WorkflowContext, *int) (bool, error)    { return true, nil }
func whole(*holdfast.WorkflowContext, int) (int, error)     { return 0, nil }

var parts = []any{
	chat.Handle(newest).Edition(3).Earlier(2, newest).Earlier(1, named(newest)),
	chat.Handle(newest).Edition(3).Earlier(2, newest).Earlier(1, other), // want `the earlier edition is a func\(.*\) \(bool, error\): want a func\(.*\) \(int, error\), as for Handle`
	chat.Handle(newest).Edition(2).Earlier(1, any(other)),
	poll.Handle(pass).Edition(3).Earlier(2, pass).Earlier(1, whole), // want `want a func\(.*\*int\) \(done bool, err error\)`
	chat.Handle(newest).Edition(2).Earlier(1, func(*holdfast.WorkflowContext, string) (int, error) {
		go func() {}() // want `runs outside of the workflow`
		return 0, nil
	}),
}

package translate

import (
	"encoding/json"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// This file describes invocations in lists of runs, where all services have one kind.

// HandlerOf returns the path of the handler of an invocation, with its scope. It is empty for other runs.
func HandlerOf(row *msg.Row) string { return InvokedBy(row).Path() }

// InvokedBy returns the service, the scope, the key and the handler of an invocation. They are empty for other runs.
func InvokedBy(row *msg.Row) invoke.Target {
	if !isInvocation(row) {
		return invoke.Target{}
	}
	w := row.Workflow
	to := invoke.TargetIn(func(attribute string) string { return textOf(w, attribute) })
	if to.Service == "" && row.Input.ContentType == invoke.ContentInput { // it has not begun
		in, _ := invoke.DecodeInput(row.Input.Body) // a list may have only the beginning, which has the target
		to = in.Target
	}
	return to
}

// CauseOfPause returns the error for which an attempt has last paused an invocation, or nil unless it is paused.
func CauseOfPause(row *msg.Row) *msg.Error {
	if !isInvocation(row) || !row.Workflow.Paused {
		return nil
	}
	if cause := textOf(row.Workflow, invoke.AttributeError); cause != "" {
		return msg.Errorf(msg.CodeFailed, "%s", cause)
	}
	return nil
}

// isInvocation tells an invocation from a Go workflow of that name, which a program without services may have.
func isInvocation(row *msg.Row) bool {
	if row.Ref.Kind != invoke.Kind {
		return false
	}
	_, ok := invoke.ParseID(row.Ref.Key)
	return ok
}

func textOf(w *msg.Workflow, attribute string) (text string) {
	_ = json.Unmarshal([]byte(msg.HeaderOf(w.Attributes, attribute)), &text) // it may be absent
	return text
}

package workflow

import (
	"errors"
	"fmt"

	"github.com/holdfast-io/holdfast/internal/program/workflow/attempt"
)

// This file runs code that a replay leaves out. Such code must not change the way that the run takes, so each
// way in which it could parks the run.

// insideUnrecorded is run.inside while that code runs. No step has this name, which is not UTF-8.
const insideUnrecorded = "\xffunrecorded"

var errUseInUnrecorded = errors.New("its context was used inside of UnlessReplaying: read the values before the call")

// UnlessReplaying calls a function if the logger of the run would write.
func (x *Context) UnlessReplaying(fn func()) {
	r := x.live()
	if fn == nil {
		r.fail(errors.New("the function of UnlessReplaying is nil"))
	}
	if r.cursor.Replaying() {
		return
	}

	// The panic must reach neither PanicFails nor a recover of the workflow, because no replay would repeat it.
	if panicked := r.callUnrecorded(fn); panicked != nil {
		r.stack = &panicked.stack
		r.fail(fmt.Errorf("panic in the function of UnlessReplaying: %s", panicked.stack.Locate(panicked.text)))
	}
}

// callUnrecorded calls a function that may use no context, and returns its panic or nil.
func (r *run) callUnrecorded(fn func()) (panicked *crash) {
	r.inside = insideUnrecorded
	defer func() {
		r.inside = ""
		if p := recover(); p != nil {
			panicked = &crash{text: attempt.PanicText(p), stack: attempt.PanicStack()}
		}
	}()
	fn()
	return nil
}

package workflow

import (
	"slices"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file logs the ends of runs that their authors may not expect.

// WarnOnce logs advice about the code, once for each workflow. The text must be a constant.
func (x *Context) WarnOnce(text string, attributes ...any) { x.run.warnOnce(text, attributes...) }

func (r *run) warnOnce(text string, attributes ...any) {
	if r.cursor.Replaying() {
		return
	}
	if _, known := r.runtime.warned.LoadOrStore([2]string{r.target.Kind, text}, true); !known {
		r.warn(text, attributes...)
	}
}

// warnOfOneAttempt logs local code that a crash may have interrupted, if its Retry allows only one attempt. Code without
// a Retry has one attempt, too, but has not asked for that.
func (r *run) warnOfOneAttempt(name string, options *Options) {
	if r.pace.repeats && options.Retry != nil && options.Retry.Attempts == 1 {
		r.warnOnce("a Step or local activity with one attempt may be running again: "+
			"if it must not, make it an activity with AtMostOnce, and without Local and Retry", "activity", name)
	}
}

func (r *run) warn(text string, attributes ...any) {
	r.logger().Warn(text, append([]any{"kind", r.target.Kind, "key", r.target.Key}, attributes...)...)
}

// warnOfKeptChildren logs the error of a run that children with CloseWait keep open, because its status does not show it.
// The error may be nil.
func (r *run) warnOfKeptChildren(err *msg.Error) {
	kept := slices.DeleteFunc(sorted(r.work.children), func(step msg.StepNumber) bool {
		return step <= r.end.lastReported || !r.work.isKeptChild(step) || r.work.children[step].cancelSent
	})
	if err == nil || len(kept) == 0 {
		return
	}
	r.end.lastReported = kept[len(kept)-1]
	r.warn("a failed workflow waits for a child with WaitForChild: cancel the run if the child cannot end",
		"child", r.work.children[kept[0]].target.String(), "children", len(kept), "error", err)
}

// warnOfLeftovers logs the activities and children that have outlasted msg.LeftoverTime. Requests go on.
func (r *run) warnOfLeftovers(work []*Future) {
	late := slices.DeleteFunc(work, func(f *Future) bool { return f.done || (f.kind != msg.StepActivity && f.kind != msg.StepChild) })
	if len(late) > 0 {
		r.warn("a workflow with locks stops work that has outlasted its function: await the work if it must finish",
			"steps", len(late), "first", late[0].step)
	}
}

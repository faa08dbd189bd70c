package workflow

import (
	"fmt"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// SetProgress sets the progress of the run of a workflow, for the outcomes of this turn and later ones.
// Err is the error of encoding the value. A mistake parks the run, unless the journal is executed.
//
// It neither is a step nor ends a turn, so a journal fits the code with and without it.
func (x *Context) SetProgress(workflow string, value msg.Payload, err error) {
	r := x.usable()
	switch {
	case workflow != r.target.Kind:
		err = fmt.Errorf("the progress belongs to workflow %q: declare one for this workflow", workflow)
	case err != nil:
		x.RepeatIfOutage(err) // even in a replay, which would go on with an older value
		err = fmt.Errorf("encode the progress: %w", err)
	case len(value.Body) > msg.ProgressBytesMax:
		err = fmt.Errorf("the progress has %d bytes, the limit is %d: shorten it, or use a query", len(value.Body), msg.ProgressBytesMax)
	default:
		r.progress = &value
	}
	if err != nil && !r.cursor.Replaying() {
		r.fail(err)
	}
}

package holdfast

import (
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service"
)

// Locks names the keys that a run holds alone from its beginning to its end, in every
// kind of their affinities. Other requests for these keys wait. The run's calls, messages
// without a delay, and tail calls to these keys take effect before the next holder begins.
// In the run, a call for another key is [ErrConflict], and one that would wait for the run
// itself is [ErrWouldDeadlock].
//
// A child of a run that holds the keys works under that run's locks. It begins after the
// parent's earlier messages and events, and waits up to three seconds for earlier calls.
// Other children that name the keys wait for it, except while it waits for a signal or a
// promise before its first effect. The parent ends after it, even with [AbandonChild], but
// terminating or restarting the parent takes the keys from both. The parent's own later
// requests do not wait: to order them, await the child.
func (b *WorkflowBinding[In]) Locks(keys func(In) []Ref) *WorkflowBinding[In] {
	b.binding.Workflow.Locks = b.untypedKeys(keys)
	return b
}

// Shares names keys that a run holds shared: other runs may share them and reads may
// run, but updates wait.
func (b *WorkflowBinding[In]) Shares(keys func(In) []Ref) *WorkflowBinding[In] {
	b.binding.Workflow.Shares = b.untypedKeys(keys)
	return b
}

// Requires names keys that the workflow which starts a run must hold. The run works
// under those locks, and is not isolated from that workflow. Any other start is [ErrConflict].
func (b *WorkflowBinding[In]) Requires(keys func(In) []Ref) *WorkflowBinding[In] {
	b.binding.Workflow.Requires = b.untypedKeys(keys)
	return b
}

//go:noinline
func (b *WorkflowBinding[In]) untypedKeys(keys func(In) []Ref) service.Keys {
	if keys == nil {
		return nil
	}
	shape := &b.binding.Handler.Input
	return func(input msg.Payload) ([]msg.Ref, error) {
		var in In
		if err := shape.Decode(input, &in); err != nil {
			return nil, err
		}
		return untypedRefs(keys(in)), nil
	}
}

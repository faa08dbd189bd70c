package workflow

import "github.com/holdfast-io/holdfast/internal/msg"

// tagPromise returns the stored tag of the promise in a step, or nil. It gives a new step its tag.
func (r *run) tagPromise(number msg.StepNumber, step *msg.Step) []byte {
	switch restored := r.runtime.restored; {
	case r.cursor.Replaying() || !r.ids.HasSeed():
	case r.rules.Defaults():
		step.SetPromiseTag(msg.OwnTag(r.ids.Seed(), r.ids.Maker(), number, restored))
	case restored != 0:
		step.SetPromiseTag(msg.RestoredTag(r.ids.Seed(), restored))
	}

	tag := step.PromiseTag()
	if len(tag) == 0 {
		return nil
	}
	if r.restore.tags == nil {
		r.restore.tags = map[msg.StepNumber][]byte{}
	}
	r.restore.tags[number] = tag
	return tag
}

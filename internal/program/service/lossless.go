package service

import "github.com/holdfast-io/holdfast/internal/msg"

// refuseLoss returns the refusal of a request with msg.Request.Lossless whose input has a value in a field that this
// program neither reads nor drops, or nil. A deployment can cure that, so its sender waits (docs/adr/0245).
//
// The field log cannot decide, because it has a new field as soon as one node does.
func (p *Program) refuseLoss(r *msg.Request) *msg.Error {
	if !r.Lossless {
		return nil
	}
	slots := p.receivers[[2]string{r.Target.Kind, r.Handler}]
	if len(slots) == 0 || slots[0].probe().Knows(r.Payload.Body) {
		return nil
	}

	s := slots[0]
	reading, _ := s.probe().Read(r.Payload) // An input that does not decode gets its own error.
	for _, e := range reading.Unread {
		if !isDropped(s.drops, e.Path) {
			return msg.Invalid("%s of %s has no field %.200q, and would lose its value: deploy code that has the field, "+
				"or ignore it with holdfast.Drops(%.200[3]q)", r.Handler, r.Target.Kind, e.Path).AsRefusal()
		}
	}
	return nil
}

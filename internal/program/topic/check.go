package topic

import (
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
)

// Undelivered yields the messages that handlers of the application will get for the events that a topic keeps.
func (all Handlers) Undelivered(topic msg.Fields, yield func(msg.Outgoing)) (err error) {
	var behind []Subscription // at most subscriptionsMax
	topic.Entries(fieldSubscriptions, func(_ string, value []byte) bool {
		var s Subscription
		if err = codec.DecodeKnown("Subscription", value, &s); err == nil && s.isBehind() && s.Target.Kind != "" && !s.isHidden() {
			behind = append(behind, s)
		}
		return err == nil
	})
	if err != nil || len(behind) == 0 {
		return err
	}
	topic.Entries(fieldEvents, func(_ string, value []byte) bool {
		var e Event
		if err = codec.Decode("Event", value, &e); err != nil {
			return false
		}
		e.Complete()
		for _, s := range behind {
			if e.Number >= s.Next {
				yield(all.Message(&e, s.Target, s.Handler))
			}
		}
		return true
	})
	return err
}

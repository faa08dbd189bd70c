package spec

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/holdfast-io/holdfast/internal/frontend/cloudstate/wire"
)

// Consumer is the methods of a service that have the same source of events.
type Consumer struct {
	Service, Group  string
	Topic, EventLog string // one of them is empty
}

const (
	anyName        = "google.protobuf.Any"
	legacyEventing = 50003     // number of the option in the legacy dialect, which names topics only
	legacyDiscard  = "discard" // its destination for "do not publish"
	nameBytesMax   = 255       // of a topic or a group, as in Google's Pub/Sub
)

// eventingOf returns the eventing in the options of a method, or nil.
func eventingOf(options proto.Message) *wire.Eventing {
	legacy := mergedMessage(options.ProtoReflect().GetUnknown(), legacyEventing)
	if e, _ := proto.GetExtension(options, wire.E_Eventing).(*wire.Eventing); e != nil || legacy == nil {
		return e // an application may use the legacy number for an option of its own
	}
	in, _ := lastString(legacy, 1)
	out, _ := lastString(legacy, 2)
	if out == legacyDiscard {
		out = ""
	}
	return &wire.Eventing{In: &wire.EventSource{Source: &wire.EventSource_Topic{Topic: in}},
		Out: &wire.EventDestination{Destination: &wire.EventDestination_Topic{Topic: out}}}
}

// mergedMessage joins the occurrences of a field that is a message. Protoc writes one for each
// statement that sets a part of an option.
func mergedMessage(b []byte, field protowire.Number) (merged []byte) {
	for len(b) > 0 {
		number, wireType, size := protowire.ConsumeField(b)
		if size < 0 {
			return nil
		}
		if number == field && wireType == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(b)
			part, _ := protowire.ConsumeBytes(b[tag:])
			merged = append(merged, part...)
		}
		b = b[size:]
	}
	return merged
}

// addEventing checks the eventing of a method, and adds the method to its consumer.
func (s *Spec) addEventing(m *Method) error {
	in, out, input := m.Eventing.GetIn(), m.Eventing.GetOut().GetTopic(), string(m.Descriptor.Input().FullName())
	c := Consumer{m.Service.Name, cmp.Or(in.GetConsumerGroup(), m.Service.Name), in.GetTopic(), in.GetEventLog()}
	for _, name := range []string{in.GetConsumerGroup(), c.Topic, out} {
		if len(name) > nameBytesMax || name == "." || name == ".." {
			return fmt.Errorf("invalid topic or group %.64q: want at most %d bytes, and not only dots", name, nameBytesMax)
		}
	}
	switch {
	case c.Topic == "" && c.EventLog == "":
		return nil
	case c.Topic != "" && c.Topic == out:
		return fmt.Errorf("it publishes to its own source %q: choose another topic", out)
	case s.handlers[c][input] != nil:
		return fmt.Errorf("%s takes the same events: give one of them another consumer_group", s.handlers[c][input].Name)
	case s.handlers[c] != nil:
	case slices.ContainsFunc(s.Consumers, func(other Consumer) bool { other.Service = c.Service; return other == c }):
		return errors.New("another service has the same source and consumer_group: choose another group")
	default:
		s.Consumers, s.handlers[c] = append(s.Consumers, c), map[string]*Method{}
	}
	s.handlers[c][input] = m
	return nil
}

// Handler returns the method of a consumer for the URL of a type, or nil. It reports whether the user
// function has the consumer.
func (s *Spec) Handler(c Consumer, url string) (*Method, bool) {
	methods, ok := s.handlers[c]
	host, name, _ := strings.Cut(url, "/")
	if host == "json.cloudstate.io" || host == "p.cloudstate.io" {
		name = anyName
	}
	return cmp.Or(methods[name], methods[anyName]), ok
}

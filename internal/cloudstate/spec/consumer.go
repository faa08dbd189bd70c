package spec

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/holdfast-io/holdfast/internal/cloudstate/wire"
)

// Consumer is the methods of a service that have the same source of events.
type Consumer struct {
	Service, Group  string
	Topic, EventLog string // one of them is empty
}

const (
	anyName        = "google.protobuf.Any"
	legacyEventing = 50003 // number of the option in the legacy dialect, which names topics only
	nameBytesMax   = 255   // of a topic or a group, as in Google's Pub/Sub
)

// eventingOf returns the eventing in the options of a method, or nil.
func eventingOf(options proto.Message) *wire.Eventing {
	if legacy, ok := lastString(options.ProtoReflect().GetUnknown(), legacyEventing); ok {
		field := func(n protowire.Number) string { text, _ := lastString([]byte(legacy), n); return text }
		return &wire.Eventing{In: &wire.EventSource{Source: &wire.EventSource_Topic{Topic: field(1)}},
			Out: &wire.EventDestination{Destination: &wire.EventDestination_Topic{Topic: field(2)}}}
	}
	e, _ := proto.GetExtension(options, wire.E_Eventing).(*wire.Eventing)
	return e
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

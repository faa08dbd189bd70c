package cloudstate

import (
	"fmt"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// This file names the inlets: the topics in which the records of a broker wait for a consumer
// (docs/design/cloudstate.md#topics-of-a-broker). Each consumer has its own inlet and source, so each begins at the
// broker's oldest record.

// inletPrefix begins the name of an inlet. The broker, a hash of the subscription's name, and the topic follow it.
const inletPrefix = "cloudstate-in/"

// Inlet returns the inlet for a subscription to a broker's topic, and the message that makes its source.
func Inlet(b connect.Bridge, name, subscription string) (msg.Ref, *topic.Notice) {
	inlet := topic.Ref(fmt.Sprintf("%s%s/%x/%s", inletPrefix, b.Broker, msg.FingerprintOf(subscription), name))
	source := b.SourceName(name + "." + subscription)
	return inlet, connect.EnsureSource(source, connect.SourceRule{From: b.Broker + "/" + name, To: "topic/" + inlet.Key}, nil)
}

// consumedTopic returns the name under which the user function knows a topic.
func consumedTopic(name string) string {
	if !strings.HasPrefix(name, inletPrefix) {
		return name
	}
	parts := strings.SplitN(name, "/", 4)
	return parts[len(parts)-1]
}

package services

import (
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// HandlerOf returns the service and the handler of an invocation after one of its turns. Both are empty for other turns.
func HandlerOf(t *msg.Turn, o *msg.Outcome) (service, handler string) {
	if t.Message.Target.Kind != invoke.Kind {
		return "", ""
	}
	name := func(attribute string) string { return strings.Trim(msg.HeaderOf(o.Attributes, attribute), `"`) } // a valid one has no escapes
	return name(invoke.AttributeService), name(invoke.AttributeHandler)
}

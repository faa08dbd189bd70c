package httpapi

import (
	"context"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/program/connect"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// withNearest adds the nearest name to the error about an unknown one. The caller must have the right to list the names.
func withNearest(err *msg.Error, name string, known func() []string) *msg.Error {
	if !msg.IsUnknownName(err, name) {
		return err
	}
	return msg.NotFound("%s%s", err.Message, spelling.Suggest(name, known())).With(msg.CodeUnknownName)
}

// connectionNames returns the names in the list "sources" or "sinks", or none after a failure.
func connectionNames(ctx context.Context, o connect.Operator, list string) (names []string) {
	o.NoLag = true
	if list == "sinks" {
		sinks, _ := o.Sinks(ctx)
		for _, s := range sinks {
			names = append(names, s.Name)
		}
		return names
	}
	sources, _ := o.Sources(ctx)
	for _, s := range sources {
		names = append(names, s.Name)
	}
	return names
}

// hiddenKeys returns the first keys with a prefix of a hidden kind, or none after a failure.
func (h *Handler) hiddenKeys(ctx context.Context, kind, prefix string) []string {
	r := &msg.Request{Operation: msg.OperationList, Hidden: true, Target: msg.Ref{Kind: kind}, After: prefix, Limit: translate.ListLimitMax}
	return slices.DeleteFunc(h.door.Do(ctx, r).Keys, func(key string) bool { return !strings.HasPrefix(key, prefix) })
}

// withNearestTopic is withNearest for a topic.
func (h *Handler) withNearestTopic(ctx context.Context, err *msg.Error, name string) *msg.Error {
	if err == nil || err.Code != msg.CodeNotFound {
		return err
	}
	return msg.NotFound("%s%s", err.Message, spelling.Suggest(name, h.hiddenKeys(ctx, topic.Kind, "")))
}

// withNearestSchedule adds the nearest workflow to an unknown one, or else the nearest of its schedules.
// The caller may have no right to those of other workflows.
func (h *Handler) withNearestSchedule(ctx context.Context, err *msg.Error, workflow, id string) *msg.Error {
	if invoke.IsAddress(workflow) {
		return err
	}
	var workflows []string
	for _, k := range h.door.Describe().Kinds {
		if k.Form == msg.FormWorkflow && !k.IsClosed() {
			workflows = append(workflows, k.Name)
		}
	}
	if err.Code == msg.CodeNotFound && !slices.Contains(workflows, workflow) {
		return msg.NotFound("%s%s", err.Message, spelling.Suggest(workflow, workflows))
	}
	return withNearest(err, workflow+"/"+id, func() []string { return h.hiddenKeys(ctx, program.ScheduleKind, workflow+"/") })
}

package translate

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/rewind"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// This file tells the new input of a restart from options that a caller has put into the body
// (docs/design/api.md#options-in-the-body-of-a-restart).

// CheckRestartInput refuses a body that asks for a dry run, or has options and no other member that the workflow knows,
// unless the workflow knows those options. The options are the names of the query's parameters.
func CheckRestartInput(ctx context.Context, d Door, p *Parsed, options []string) *msg.Error {
	members := objectOf(p.Body)
	delete(members, "reason") // it is a header, and as common in inputs, so it tells nothing
	suspects, others := divideMembers(members, append(slices.Clip(options), "children"))
	if len(suspects) == 0 {
		return nil
	}
	known, err := membersOfInput(ctx, d, msg.Ref{Kind: p.Kind, Key: p.Key})
	if err != nil {
		return err
	}
	isKnown := func(name string) bool {
		return slices.ContainsFunc(known, func(member string) bool { return strings.EqualFold(member, name) })
	}
	hasData := slices.ContainsFunc(others, isKnown)
	for _, name := range suspects {
		asksForDryRun := isSpelling(name, "dry_run") && string(members[name]) != "false"
		if !isKnown(name) && (asksForDryRun || !hasData) {
			return msg.Invalid("the body of a restart is the new input, and that of %s has no member %q: "+
				"put options into the query, or add ?dry_run=false to restart with this input", p.Kind, name)
		}
	}
	return nil
}

// DryRestartOf is DryRestart for a parsed request. It checks a new input as the restart would.
func DryRestartOf(ctx context.Context, d Door, p *Parsed, now func() time.Time) (answer.Bulk, *msg.Error) {
	request, err := p.translate(now)
	if refuse := d.Describe().Refuse; err == nil && refuse != nil && request.Handler != "" {
		err = refuse(request)
	}
	if err != nil {
		return answer.Bulk{}, err
	}
	counted, err := DryRestart(ctx, d, request.Target, request, nil)
	if refusal := refuseChild(ctx, d, request); refusal != nil {
		err = refusal
	}
	if err == nil || len(counted.Children) == 0 {
		return counted, err
	}
	counted.Failed = 1 // the operator needs the list to answer the refusal
	counted.Failures = []answer.BulkFailure{{Kind: p.Kind, Key: p.Key, Error: *failureOf(err)}}
	return counted, nil
}

// objectOf returns the members of a JSON object, or nil for any other text.
func objectOf(body []byte) (members map[string]json.RawMessage) {
	if json.Unmarshal(body, &members) != nil {
		return nil
	}
	return members
}

// divideMembers returns the names of the members that spell options, and the other names.
func divideMembers(members map[string]json.RawMessage, options []string) (suspects, others []string) {
	for _, name := range slices.Sorted(maps.Keys(members)) {
		if slices.ContainsFunc(options, func(option string) bool { return isSpelling(name, option) }) {
			suspects = append(suspects, name)
		} else {
			others = append(others, name)
		}
	}
	return suspects, others
}

// isSpelling reports whether a name, such as dryRun, spells an option.
func isSpelling(name, option string) bool {
	plain := strings.NewReplacer("_", "", "-", "")
	return strings.EqualFold(plain.Replace(name), plain.Replace(option))
}

// membersOfInput returns the fields of a workflow's input type. For a type without fields, such as a map, it returns
// the members of the present run's input.
func membersOfInput(ctx context.Context, d Door, target msg.Ref) (names []string, _ *msg.Error) {
	for _, k := range d.Describe().Kinds {
		n := slices.IndexFunc(k.Handlers, func(h msg.Handler) bool { return h.Name == msg.HandlerRun })
		if k.Name != target.Kind || n < 0 || k.Handlers[n].Type == nil || !k.Handlers[n].Type.Struct {
			continue
		}
		for _, f := range k.Handlers[n].Type.Fields {
			names = append(names, f.Name)
		}
		return names, nil
	}

	reply := d.Do(ctx, &msg.Request{Operation: msg.OperationHistory, Mode: msg.ModeWorkflow, Target: target})
	if reply.Err != nil || reply.Workflow == nil {
		return nil, reply.Err
	}

	stored, _ := storedEntries(reply.State)
	first, err := rewind.Decode(stored[:min(len(stored), 1)])
	deliveries := reply.Workflow.Begin
	if len(first) > 0 {
		deliveries = first[0].Deliveries
	}
	if len(deliveries) > 0 && deliveries[0].Kind == msg.DeliveryStart {
		names = slices.Collect(maps.Keys(objectOf(deliveries[0].Payload.Body)))
	}
	return names, err
}

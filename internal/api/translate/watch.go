package translate

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// watched returns the answer to a Watch request: the entity, or the run with its last steps. If
// the target does not exist or has not changed, the answer has only its name and version.
func watched(ctx context.Context, d Door, r *msg.Request, reply *msg.Reply) (client.Reply, *msg.Error) {
	switch {
	case !reply.Found:
		return encode(&answer.Entity{Kind: r.Target.Kind, Key: r.Target.Key, Version: uint64(reply.Version), State: json.RawMessage("null")})
	case r.Mode != msg.ModeWorkflow:
		return entityOf(r.Target, reply, presentOf(ctx, d))
	}
	page, err := stepsOf(withShownHistory(ctx, r.Target), d, r.Target, reply, 0, ListLimitDefault, false)
	if err != nil {
		return client.Reply{}, err
	}
	page.Version = uint64(reply.Version)
	return encode(page)
}

// progressOf returns the status and the progress of a run. A watcher may wait for a run that does not exist.
func progressOf(target msg.Ref, reply *msg.Reply, watches bool) (client.Reply, *msg.Error) {
	shown := &answer.Progress{ID: target.Key, Name: target.Kind, Version: uint64(reply.Version)}
	if w := reply.Workflow; w != nil {
		shown.Status, shown.Ended, shown.Progress = w.ShownStatus(), w.Status.Ended(), publishedBy(w)
	} else if !watches {
		return client.Reply{}, NeverBegun(target)
	}
	return encode(shown)
}

// publishedBy returns the progress of a run, or nil if it has none.
func publishedBy(w *msg.Workflow) json.RawMessage {
	if w.Progress == nil {
		return nil
	}
	return valueOf(*w.Progress)
}

func detailsOf(reply *msg.Reply) *answer.EntityDetails {
	d := cmp.Or(reply.Details, new(msg.Details))
	shown := &answer.EntityDetails{Waiting: d.Waiting, Queue: each(d.Queue, queuedOf), Revisions: each(d.Revisions, revisionOf)}
	if d.Touched > 0 {
		shown.TouchedAt = d.Touched.Std()
	}
	for i := range reply.Parked {
		shown.Parked = new(parkedOf(&reply.Parked[i]))
	}
	for i := range reply.Locks {
		shown.Lock = new(lockOf(&reply.Locks[i]))
	}
	return shown
}

func senderOf(ref msg.Ref) *answer.Target {
	if kind := (msg.Kind{Name: ref.Kind}); ref.Kind == "" || kind.Hidden() {
		return nil
	}
	return &answer.Target{Kind: ref.Kind, Key: ref.Key}
}

var withoutHandler = map[msg.MessageKind]string{msg.MessageLockRequest: "(lock)", msg.MessageDelete: "(delete)"}

func queuedOf(q *msg.Queued) answer.Queued {
	shown := answer.Queued{Handler: cmp.Or(withoutHandler[q.Kind], q.Handler), Sender: senderOf(q.Sender), Attempts: q.Attempts, State: q.Obstacle.String()}
	if q.Since > 0 {
		shown.Since = q.Since.Std()
	}
	return shown
}

func revisionOf(r *msg.Revision) answer.Revision {
	shown := answer.Revision{Version: uint64(r.Version), Time: r.Time.Std(), Handler: r.Handler, Sender: senderOf(r.Sender), Partial: r.Partial}
	shown.Fields = appendDifferences([]answer.FieldChange{}, "", valueOrNil(r.Before), valueOrNil(r.After))
	for _, c := range r.Changes {
		change := answer.FieldChange{Path: c.Field, After: valueOrNil(msg.Payload{Body: c.Value})}
		switch c.Kind {
		case msg.ChangePut, msg.ChangeRemove:
			change.Path += "." + c.Key
		case msg.ChangeAppend:
			change.Path += "[]"
		case msg.ChangeDelete:
			shown.Fields, change.Before = shown.Fields[:0], valueOrNil(r.Before)
		}
		if !strings.HasPrefix(c.Field, `\`) { // the journal of an initialiser
			shown.Fields = append(shown.Fields, change)
		}
	}
	return shown
}

func valueOrNil(p msg.Payload) json.RawMessage {
	if len(p.Body) == 0 {
		return nil
	}
	return valueOf(p)
}

// isVacant reports whether a value has no content. An empty map or list has either form, as it was made or loaded.
func isVacant(value json.RawMessage) bool {
	return slices.Contains([]string{"null", "{}", "[]"}, string(value))
}

// appendDifferences appends the members in which two objects differ, or two other values that differ.
func appendDifferences(list []answer.FieldChange, path string, before, after json.RawMessage) []answer.FieldChange {
	var old, present map[string]json.RawMessage
	switch {
	case bytes.Equal(before, after), isVacant(before) && isVacant(after):
		return list
	case json.Unmarshal(before, &old) != nil || json.Unmarshal(after, &present) != nil || old == nil || present == nil:
		return append(list, answer.FieldChange{Path: path, Before: before, After: after})
	}
	names := maps.Clone(old)
	maps.Copy(names, present)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		list = appendDifferences(list, strings.TrimPrefix(path+"."+name, "."), old[name], present[name])
	}
	return list
}

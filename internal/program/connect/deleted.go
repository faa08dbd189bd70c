package connect

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
)

// This file keeps the progress of a deleted source (docs/design/sources-and-sinks.md#a-deleted-source-keeps-its-position). The
// code, a file or a consumer may declare the source again without an operator, and it must not repeat its records then.

// hasProgress reports whether a later source could repeat records of this one.
func (t *turn) hasProgress() bool { return t.own().position.ID != "" || t.fields.Len(fieldIDs) > 0 }

// keepProgress deletes a source without open records or dead letters, except for its position, ids and counts.
func (t *turn) keepProgress() {
	t.root = root{Deleted: true, Serial: t.Serial, Letter: t.Letter, Taken: t.Taken, Skipped: t.Skipped, PassedOn: t.PassedOn}
	t.put(fieldOwn, keyDeleted, jsonPayload(t.own().rule).Body)
	t.remove(fieldOwn, keyRule)
	t.setTwin("")
	t.clear(fieldBehind, fieldBlocked)
}

// revive prepares a deleted source for a new rule. It drops the progress unless that rule continues the last one.
// After an error, nothing has changed.
func (t *turn) revive(r *request) *msg.Error {
	var last SourceRule
	text, _ := t.fields.Entry(fieldOwn, keyDeleted)
	if err := json.Unmarshal(text, &last); err != nil {
		panic(err) // as in mustDecode
	}

	// The start in a declaration is there at each return, so only that of a command asks for a new position.
	c := &t.program.config
	isCommand := t.Message.Handler == handlerSet && !r.Startup
	sameOrigin := r.Rule.From == last.From || isUnderOtherBroker(r, last.From, t.own().position.ID)
	sameTarget := c.currentTarget(r.Rule) == c.currentTarget(&last)
	if !sameOrigin || !sameTarget || (isCommand && r.Rule.Start != "") {
		t.root = root{Serial: t.Serial}
		t.stored = new(stored)
		t.clear(fieldOwn, fieldIDs, fieldExpiry)
		return nil
	}

	// The operator may want the old records under the new rule, or may not, and either guess would do harm.
	if isCommand && t.own().position.ID != "" && (r.Rule.Key != last.Key || r.Rule.Type != last.Type) {
		return msg.Errorf(msg.CodeConflict, "source %s was deleted with the key %.100q and the type %.100q, and has kept its position: "+
			"pass --start oldest to read all records again, or set it with those first to continue there", t.name(), last.Key, last.Type)
	}

	t.Deleted, t.Revived = false, r.Rule.IsOfBroker()
	t.remove(fieldOwn, keyDeleted)
	t.report("the source was deleted, and continues where it had stopped")
	return nil
}

// isUnderOtherBroker reports whether a request names the topic of a position through another name of its broker. The id
// alone does not show that, because all topics have the same one in a Kafka before 2.8.
func isUnderOtherBroker(r *request, from, id string) bool {
	_, topic, _ := strings.Cut(r.Rule.From, "/")
	_, before, _ := strings.Cut(from, "/")
	return topic == before && r.Bounds != nil && r.Bounds.ID == id
}

// readAfterDeletion is the first read of a source that has returned. A topic that was created again in the
// meantime is another origin, so it stops no source.
func (p *Program) readAfterDeletion(ctx context.Context, source string, s *search) error {
	if err := p.config.checkPlace("from", s.From); err != nil {
		return err
	}
	name, topic, _ := strings.Cut(s.From, "/")
	bounds, err := p.config.Brokers[name].Bounds(ctx, topic, time.Time{})
	if err != nil {
		return err
	}

	// With another id, only a reader can tell whether the topic is still the same.
	s.Probe = bounds.ID == s.At.ID
	err = p.read(ctx, source, &s.read)
	s.Replaced = errors.Is(err, broker.ErrPositionLost)
	return err
}

// leaveReplacedTopic lets the next read find the start of the rule.
func (t *turn) leaveReplacedTopic() {
	t.report("the topic was created again since the deletion: the source begins as a new one")
	t.Revived = false
	t.Failures = 0
	t.Problem = ""
	t.moveTo(broker.Position{})
}

func (t *turn) clear(fields ...string) {
	for _, field := range fields {
		t.outcome.Changes = append(t.outcome.Changes, msg.Change{Kind: msg.ChangeClear, Field: field})
	}
}

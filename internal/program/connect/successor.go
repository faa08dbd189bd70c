package connect

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
)

// This file tells a new source of an outbox which rows earlier sources have taken, since only those are repeats. The
// database cannot know that: a batch that it has handed out may never count.
// See docs/design/sources-and-sinks.md#an-accepted-item-has-one-fate.

// mapUnread is the map of the directory with the first offset that no deleted source has taken, by the id of a topic.
const mapUnread = "unread"

// firstUnread returns the offset behind the records that the source or an earlier one has taken, in a topic of one partition.
func (t *turn) firstUnread() uint64 {
	at := &t.own().position
	if len(at.Next) != 1 {
		return 0
	}
	return max(at.Next[0], at.Past.End)
}

// bequeath leaves firstUnread to the directory, in the turn that deletes a source. The server may lack its broker by then.
func (t *turn) bequeath() {
	at := &t.own().position
	if at.ID == "" || (!t.hasDistinctRecords() && at.Past == (broker.Past{})) {
		return
	}
	note := noting(entry{Map: mapUnread, Name: at.ID, From: numberKey(t.firstUnread())})
	note.Kind = msg.MessageSend
	t.outcome.Sends = append(t.outcome.Sends, *note)
}

// findUnread sets Bounds.Unread for a source that may have no position yet.
func (o Operator) findUnread(ctx context.Context, from string, b *broker.Bounds) *msg.Error {
	if len(b.Checked) == 0 || b.Checked[0] == 0 || o.Door == nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, brokerWait)
	defer cancel()
	used, err := o.used(ctx)
	if err != nil {
		return err
	}

	// Collect the offsets of the topic's present sources, and the one that deleted sources have left.
	offsets, err := o.unreadOfSources(ctx, from, b.ID)
	if err != nil {
		return err
	}
	deleted, err := o.directory(ctx, mapUnread, "")
	if err != nil {
		return err
	}
	if offset, err := strconv.ParseUint(deleted[b.ID], 16, 64); err == nil {
		offsets = append(offsets, offset)
	}

	installation, err := o.directory(ctx, mapInstallation, "")
	if len(offsets) > 0 || !used || len(installation) > 0 { // otherwise release 0.5.0 may have deleted a source without a note
		b.Unread = new(slices.Max(append(offsets, 0)))
	}
	return err
}

// unreadOfSources returns firstUnread of the sources that have a position in a topic, under any name of its broker.
func (o Operator) unreadOfSources(ctx context.Context, from, id string) (offsets []uint64, _ *msg.Error) {
	_, topic, _ := strings.Cut(from, "/")
	sources, err := o.directory(ctx, mapSources, "")
	for name, place := range sources {
		if !strings.HasSuffix(place, "/"+topic) {
			continue
		}

		var s struct {
			Source
			Unread uint64 `json:"unread"`
		}
		switch err := o.call(ctx, name, handlerShow, &request{}, &s); {
		case err == nil:
		case err.Code == msg.CodeNotFound: // its offset is on the way to the directory, ahead of the removal of its name
			return nil, msg.Errorf(msg.CodeUnavailable, "source %s of the same topic is being deleted: try again", name)
		default:
			return nil, err
		}

		if s.TopicID == id && len(s.Partitions) > 0 {
			offsets = append(offsets, s.Unread)
		}
	}
	return offsets, err
}

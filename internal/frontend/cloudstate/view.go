package cloudstate

import (
	"encoding/binary"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
)

// view is an entity as operators see it.
type view struct {
	Sequence uint64       `json:"sequence,omitempty"`
	Value    *anyView     `json:"value,omitempty"`
	Snapshot *anyView     `json:"snapshot,omitempty"`
	Events   []*anyView   `json:"events,omitempty"`
	Queued   uint64       `json:"queued,omitempty"`
	Next     string       `json:"next,omitempty"`    // the first queued command
	Waiting  uint32       `json:"waiting,omitempty"` // commands that wait for a forward or a side effect
	Problem  *problemView `json:"problem,omitempty"`

	CRDT     *crdtView         `json:"crdt,omitempty"`
	Deleted  bool              `json:"deleted,omitempty"`
	Consumed map[string]uint64 `json:"consumed,omitempty"` // sequence of the last event that each group has begun
}

type problemView struct {
	Time time.Time `json:"time"`
	Text string    `json:"text"`
}

type anyView struct {
	Sequence uint64           `json:"sequence,omitempty"`
	Type     string           `json:"type"`
	Bytes    []byte           `json:"bytes"`
	Fields   map[string][]any `json:"fields,omitempty"`
}

// Bounds of a view, which has the newest events.
const (
	viewEventsMax = 10_000
	viewBytesMax  = 8 << 20  // of the events
	guessDepthMax = 8        // of messages in messages
	guessBytesMax = 64 << 10 // of a payload that is shown with its fields
)

// show implements program.View.Show.
func show(of msg.Ref, state *msg.Snapshot) ([]byte, error) {
	var s stored
	if err := s.open(state); err != nil {
		return nil, err
	}
	v := viewOfRoot(&s.root)
	v.Sequence = s.sequence()
	if v.Queued > 0 {
		var c Command
		if err := s.entry(fieldQueue, placeKey(s.root.First), &c); err != nil {
			return nil, err
		}
		v.Next = c.Name()
	}
	snapshot, err := s.snapshot()
	switch {
	case err != nil:
		return nil, err
	case of.Kind == KindCRDT:
		if v.CRDT, err = s.showCRDT(); err != nil {
			return nil, err
		}
	case snapshot == nil:
	case of.Kind == KindEventSourced:
		v.Snapshot = viewOf(s.root.Snapshot, snapshot)
	default:
		v.Value = viewOf(0, snapshot)
	}
	if v.Events, err = s.newestEvents(); err != nil {
		return nil, err
	}
	if v.Consumed, err = s.consumed(); err != nil {
		return nil, err
	}
	return json.Marshal(v)
}

func viewOfRoot(r *Root) *view {
	v := &view{Queued: r.Next - r.First, Waiting: r.Plans, Deleted: r.Deleted}
	if r.Problem != "" {
		v.Problem = &problemView{r.ProblemTime.Std(), r.Problem}
	}
	return v
}

func (s *stored) consumed() (sequences map[string]uint64, err error) {
	sequences = map[string]uint64{}
	s.fields.Entries(fieldFollowers, func(group string, _ []byte) bool {
		var f Follower
		f, err = s.follower(group)
		sequences[group] = f.Sent
		return err == nil
	})
	return sequences, err
}

func (s *stored) newestEvents() (events []*anyView, err error) {
	var items [][]byte
	last := s.fields.Len(fieldEvents)
	s.fields.Items(fieldEvents, func(i int, item []byte) bool {
		if i >= last-viewEventsMax {
			items = append(items, item)
		}
		return true
	})
	for i, bytes := len(items)-1, 0; i >= 0 && bytes < viewBytesMax; i-- {
		var e Any
		if err := codec.Decode("Any", items[i], &e); err != nil {
			return nil, err
		}
		events, bytes = append(events, viewOf(uint64(last-len(events)), &e)), bytes+len(items[i])
	}
	slices.Reverse(events)
	return events, nil
}

func viewOf(sequence uint64, a *Any) *anyView {
	return &anyView{Sequence: sequence, Type: a.Type, Bytes: a.Value, Fields: guessFields(a.Value, guessDepthMax)}
}

// guessFields returns the values in a protobuf message by field number, or nil if the bytes are no
// message. A server does not have the schema.
func guessFields(b []byte, depth int) map[string][]any {
	if depth == 0 || len(b) > guessBytesMax {
		return nil
	}
	fields := map[string][]any{}
	for len(b) > 0 {
		tag, head := binary.Uvarint(b)
		if head <= 0 || tag>>3 == 0 {
			return nil
		}
		value, size := guessValue(tag&7, b[head:], depth)
		if size <= 0 {
			return nil
		}
		number := strconv.FormatUint(tag>>3, 10)
		fields[number], b = append(fields[number], value), b[head+size:]
	}
	return fields
}

// guessValue returns the first value in b, and its size if it is valid.
func guessValue(wireType uint64, b []byte, depth int) (value any, size int) {
	const varint, fixed64, delimited, fixed32 = 0, 1, 2, 5
	number, head := binary.Uvarint(b)
	switch {
	case wireType == varint:
		return int64(number), head
	case wireType == fixed64 && len(b) >= 8:
		return b[:8], 8
	case wireType == fixed32 && len(b) >= 4:
		return b[:4], 4
	case wireType != delimited || head <= 0 || number > uint64(len(b)-head):
		return nil, 0
	}
	size = head + int(number)
	if text := string(b[head:size]); utf8.ValidString(text) && !strings.ContainsFunc(text, unicode.IsControl) {
		return text, size
	}
	if fields := guessFields(b[head:size], depth-1); fields != nil {
		return fields, size
	}
	return b[head:size], size
}

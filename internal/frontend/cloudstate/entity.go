package cloudstate

import (
	"fmt"

	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/codec"
	"github.com/holdfast-io/holdfast/internal/program/connect"
)

// The fields of an entity.
const (
	fieldEvents    = "e" // list of Any
	fieldSnapshot  = "s" // list of one Any
	fieldQueue     = "q" // Command by place
	fieldPlans     = "p" // Plan by name
	fieldDeltas    = "d" // Any by version
	fieldFollowers = "f" // Follower by group
)

// stored reads an entity.
type stored struct {
	root   Root
	fields msg.Fields // without the changes of a turn; never nil
}

var noFields = new(field.View)

func (s *stored) open(state *msg.Snapshot) error {
	if s.fields = state.Fields; s.fields == nil {
		s.fields = noFields
	}
	return codec.Decode("Root", state.Root.Body, &s.root)
}

// sequence returns the sequence of the last event. The first one has 1.
func (s *stored) sequence() uint64 { return uint64(s.fields.Len(fieldEvents)) }

// event returns an event that exists.
func (s *stored) event(sequence uint64) (Any, error) { return s.item(fieldEvents, int(sequence-1)) }

// snapshot returns the snapshot or the value, or nil.
func (s *stored) snapshot() (*Any, error) {
	if s.fields.Len(fieldSnapshot) == 0 {
		return nil, nil
	}
	a, err := s.item(fieldSnapshot, 0)
	return &a, err
}

// item decodes an item of a list. Only a snapshot from another node needs a search.
func (s *stored) item(list string, index int) (a Any, err error) {
	var item []byte
	if view, ok := s.fields.(*field.View); ok {
		item = view.Item(list, index)
	} else {
		s.fields.Items(list, func(i int, v []byte) bool { item = v; return i < index })
	}
	err = codec.Decode("Any", item, &a)
	return a, err
}

// entry decodes an entry of a map, which must exist.
func (s *stored) entry(field, key string, n codec.Noun) error {
	value, ok := s.fields.Entry(field, key)
	if !ok {
		return fmt.Errorf("field %q has no entry %q", field, key)
	}
	return codec.Decode("entry", value, n)
}

// turn is the state of one turn of an entity.
type turn struct {
	*msg.Turn
	stored
	outcome *msg.Outcome
	bridge  connect.Bridge
	names   int // that newName has made
}

// newName returns a name that no other call returns, in any turn of any entity.
func (t *turn) newName() string {
	t.names++
	m := t.Message
	return fmt.Sprintf("%x", msg.FingerprintOf(m.Target.String(), fmt.Sprint(m.ID, m.Invocation, t.State.Version, t.Now, t.names)))
}

// change changes a field. The value may be nil.
func (t *turn) change(kind msg.ChangeKind, field, key string, value codec.Noun) {
	c := msg.Change{Kind: kind, Field: field, Key: key}
	if value != nil {
		c.Value = codec.Append([]byte{}, value)
	}
	t.outcome.Changes = append(t.outcome.Changes, c)
}

func (t *turn) send(to msg.Ref, handler string, input codec.Noun) {
	t.outcome.Sends = append(t.outcome.Sends, msg.Outgoing{Target: to, Handler: handler, Payload: payload(input)})
}

// finish writes the root into the outcome. It deletes an entity that has neither state nor work.
func (t *turn) finish() {
	if root := payload(&t.root); len(root.Body) > 0 {
		t.outcome.Root = &root
		return
	}
	t.outcome.Delete, t.outcome.Changes = t.State.Exists, nil
}

// Bounds of a page, which keep a turn short. The last event may exceed the bytes.
const (
	pageEventsMax = 1000
	pageBytesMax  = 1 << 20
)

func (t *turn) handleLoad(l *Load) (err error) {
	p := Page{Version: t.root.Version, Sequence: t.sequence(), After: l.After}
	if t.isCRDT() {
		p, err = t.deltasAfter(l.After)
	} else {
		err = t.fill(&p, l.After == 0, t.event)
	}
	t.outcome.Output = payload(&p)
	return err
}

func (t *turn) isCRDT() bool { return t.Message.Target.Kind == KindCRDT }

// fill adds the events to a page, and maybe the snapshot before them.
func (s *stored) fill(p *Page, withSnapshot bool, event func(sequence uint64) (Any, error)) (err error) {
	if withSnapshot {
		p.After = s.root.Snapshot
		if p.Snapshot, err = s.snapshot(); err != nil {
			return err
		}
	}
	for n, bytes := p.After, 0; n < p.Sequence && len(p.Events) < pageEventsMax && bytes < pageBytesMax; n++ {
		e, err := event(n + 1)
		if err != nil {
			return err
		}
		p.Events, bytes = append(p.Events, e), bytes+len(e.Type)+len(e.Value)
	}
	return nil
}

func (t *turn) handleCheck(c *Commit) error {
	t.outcome.Output = payload(&Receipt{Conflict: c.Base != t.root.Version, Version: t.root.Version})
	return nil
}

func (t *turn) handleCommit(c *Commit) (err error) {
	var r Receipt
	t.outcome.Exempt = c.Queued != "" || c.Delete
	switch direct := c.Queued == ""; {
	case !direct && c.Queued != t.root.Queued:
		r.Stale = true
	case t.conflicts(c):
		r.Conflict, t.root.Reserved = true, t.root.Reserved || !direct
	case direct:
		t.write(c)
		r.Await = t.startPlan(&Plan{Steps: c.Steps, Awaited: true})
	default:
		t.write(c)
		err = t.endFirst(c)
	}
	if err == nil && !r.Stale && !r.Conflict {
		err = t.follow(append(c.Consumers, t.exporters()...), t.sequence()+uint64(len(c.Events)))
	}
	r.Version = t.root.Version
	t.outcome.Output = payload(&r)
	return err
}

// conflicts reports whether the command of a commit has to run again.
func (t *turn) conflicts(c *Commit) bool {
	return c.Problem == "" && !t.isCRDT() && (c.Base != t.root.Version || t.root.Reserved && c.Queued == "")
}

// problemMax bounds the characters of a problem in the root, which each turn decodes.
const problemMax = 500

// write makes the changes of a commit.
func (t *turn) write(c *Commit) {
	if c.Problem != "" && t.Message.Target.Kind != KindAction {
		t.root.Problem, t.root.ProblemTime = fmt.Sprintf("%.*s", problemMax, c.Problem), t.Now
	}
	if t.isCRDT() {
		t.writeCRDT(c)
		return
	}
	if !c.HasChanges() {
		return
	}
	t.root.Version = c.Next
	for n := range c.Events {
		t.change(msg.ChangeAppend, fieldEvents, "", &c.Events[n])
	}
	switch {
	case c.Delete:
		t.change(msg.ChangeClear, fieldSnapshot, "", nil)
		t.root.Version, t.root.Problem, t.root.ProblemTime = 0, "", 0
	case c.Snapshot != nil:
		t.setSnapshot(c.Snapshot)
		t.root.Snapshot = t.sequence() + uint64(len(c.Events))
	}
}

func (t *turn) setSnapshot(a *Any) {
	t.change(msg.ChangeClear, fieldSnapshot, "", nil)
	t.change(msg.ChangeAppend, fieldSnapshot, "", a)
}

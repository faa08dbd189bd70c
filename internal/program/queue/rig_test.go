package queue

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/msg"
)

var _ seeker = (*field.View)(nil) // here, so that package holdfast does not link the maps of the engine

// rig steps one queue as the engine does. It panics at a fault.
type rig struct {
	program  Program
	now      msg.Time
	snapshot msg.Snapshot
	view     field.View
	wake     msg.Time
	receive  func(id, handler string, n *msg.Note)
	granted  []string // without receive
	last     *msg.Outcome
	asked    msg.Index
	marks    msg.Marks // of the next messages
}

const epoch = msg.Time(1_800_000_000 * time.Second)

func newRig(o Options) *rig {
	r := &rig{program: New(map[string]Options{"q": o}), now: epoch}
	for i := range len(tableNames) {
		r.view.Fields = append(r.view.Fields, field.Map(tableNames[i:i+1]))
	}
	r.snapshot.Fields = &r.view
	r.receive = func(id, handler string, _ *msg.Note) {
		if handler == msg.PermitGrant {
			r.granted = append(r.granted, id)
		}
	}
	return r
}

func (r *rig) turn(handler string, sender msg.Ref, input msg.Payload) *msg.Outcome {
	o := r.program.Turn(context.Background(), &msg.Turn{Now: r.now, State: r.snapshot,
		Message: &msg.Message{Sender: sender, Target: Ref("q"), Handler: handler, Payload: input, Marks: r.marks}})
	if r.last = o; o.Fault != "" {
		panic(o.Fault)
	}
	if o.Err != nil {
		return o
	}
	r.apply(o)
	for _, out := range o.Sends {
		n, err := msg.DecodeNote(out.Payload.Body)
		if err != nil || out.Kind != msg.MessagePermit || out.Affinity != "site" {
			panic(fmt.Sprintf("got the message %+v (%v), want a note for the affinity of the ticket", out, err))
		}
		r.receive(TicketID(out.Target, n.Name), out.Handler, &n)
	}
	return o
}

func (r *rig) apply(o *msg.Outcome) {
	for _, c := range o.Changes {
		for _, f := range r.view.Fields {
			if f.Name == c.Field && c.Kind == msg.ChangePut {
				f.Put(c.Key, c.Value)
			} else if f.Name == c.Field {
				f.Remove(c.Key)
			}
		}
	}
	if o.Root != nil {
		r.snapshot.Exists, r.snapshot.Root = true, *o.Root
	}
	if len(o.Forget) > 0 || o.Delete {
		r.wake = 0
	}
	if len(o.Remind) > 0 {
		r.wake = o.Remind[0].Due
	}
	if o.Delete {
		r.view.Fields[0].Remove(settingsKey)
		r.snapshot.Exists, r.snapshot.Root = false, msg.Payload{}
	}
}

// pass lets time pass, and fires the reminder until the queue has nothing more to do at once.
func (r *rig) pass(d time.Duration) {
	for until := r.now.Add(d); r.now < until || r.isBehind(); {
		if r.wake == 0 || r.wake > max(until, r.now+1) {
			r.now = until
			continue
		}
		r.now, r.wake = max(r.now, r.wake), 0
		r.turn(handlerWake, msg.Ref{}, msg.Payload{})
	}
}

func (r *rig) isBehind() bool { return r.wake != 0 && r.wake <= r.now+1 }

// sender has the characters that separate the parts of an id.
var sender = msg.Ref{Kind: "order", Key: "a/b@1.2"}

func (r *rig) nextID() string { return TicketID(sender, msg.TicketName{Run: r.asked + 1, Step: 7}) }

func (r *rig) ask(n msg.Note) (id string) {
	id, n.Affinity = r.nextID(), "site"
	r.asked++
	r.tell(msg.QueueAsk, id, n)
	return id
}

func (r *rig) tell(handler, id string, n msg.Note) {
	var from msg.Ref
	from, n.Name = new(state).holderOf(id)
	if o := r.turn(handler, from, n.Payload()); !o.Exempt || o.Err != nil {
		panic(fmt.Sprintf("%s: got the error %v and exempt %v, want an exempt success", handler, o.Err, o.Exempt))
	}
}

// next releases the oldest permit, and returns its id.
func (r *rig) next() (id string) {
	id, r.granted = r.granted[0], r.granted[1:]
	r.tell(msg.QueueRelease, id, msg.Note{Began: true})
	return id
}

func operate[A any](r *rig, handler string, request Request) (a A, err *msg.Error) {
	o := r.turn(handler, msg.Ref{}, request.Payload())
	if o.Err == nil && json.Unmarshal(o.Output.Body, &a) != nil {
		panic("got the output " + string(o.Output.Body))
	}
	return a, o.Err
}

func (r *rig) do(handler string, request Request) {
	if _, err := operate[any](r, handler, request); err != nil {
		panic(err)
	}
}

// leftovers returns the maps that have entries, apart from the settings.
func (r *rig) leftovers() (names string) {
	for _, f := range r.view.Fields[1:] {
		if f.Len() > 0 {
			names += f.Name
		}
	}
	return names
}

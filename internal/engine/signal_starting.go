package engine

import (
	"encoding/binary"
	"slices"
	"strconv"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// This file serves starting signals, whose handlers have StartsRun (docs/design/starts-and-signals.md#starting-signals). All of its
// records are those of an ordinary start or tail call.
//
// Invariants:
//
//  1. A starting signal whose turn comes at a free id begins a run, and stays in the queue for that run.
//  2. A run that succeeds continues with another pass if it has looked for a starting signal that it has not received.
//  3. Only those signals, and requests, reach that pass. So no run continues for ever without receiving one.
//  4. A function that ends otherwise leaves its starting signals as dead letters.

const (
	// siftedSignalsMax bounds the carried signals that one record removes for invariant 3. Their keys take about 400 KiB.
	// A run with more ends, as if it had not looked.
	siftedSignalsMax = 10_000

	// siftedPassesMax bounds siftedPasses. A pass that is forgotten costs one more search, and may cost one more pass.
	siftedPassesMax = 1024
)

// siftedPasses remembers passes that continueForSignals has begun. Each has a place by its hash, and replaces only
// the pass in that place. So even if many ids take turns, each is remembered before long, and invariant 3 holds.
type siftedPasses [siftedPassesMax]msg.Index

func (s *siftedPasses) placeOf(pass msg.Index) *msg.Index {
	sum := msg.FingerprintOf(strconv.FormatUint(uint64(pass), 10))
	return &s[binary.BigEndian.Uint16(sum[:])%siftedPassesMax]
}

// startsRun reports whether a name, which may be an alias, is that of a starting signal. The kind may be nil.
func (k *kind) startsRun(name string) bool {
	if k == nil {
		return false
	}
	h := k.handlers[name]
	return h != nil && h.StartsRun
}

// hasStartingSignal reports whether a kind, which may be nil, has a signal with StartsRun.
func (k *kind) hasStartingSignal() bool {
	return k != nil && slices.ContainsFunc(k.Handlers, func(h msg.Handler) bool { return h.StartsRun })
}

// isFree reports whether a signal may start a run after this one, which may be nil. The signals of a run that has
// handed over belong to its target.
func isFree(w *msg.Workflow) bool {
	return w == nil || (w.Status.Ended() && !w.Tombstone && !w.HandedOver())
}

// startOfSignal returns the start that a signal stands for. It has no sender, so that the run has no parent.
func startOfSignal(signal *msg.Message) *msg.Message {
	return &msg.Message{Kind: msg.MessageSend, Target: signal.Target, Handler: msg.HandlerRun, OnConflict: msg.ConflictRenew,
		Headers: signal.Headers, Marks: signal.Marks, Traceparent: signal.Traceparent}
}

// startForSignal processes the starting signal at a place in the queue of a free id.
func (p *Partition) startForSignal(i *instance, place int) {
	signal := *i.live.queue.At(place)
	if known := p.earlierAnswer(signal); known != nil { // it would leave the run without work
		p.answerRepeat(p.queues.removeBehind(i, place), known)
		return
	}
	if err := i.kind.Carried.Check(signal.message.Headers); err != nil {
		p.giveUpInput(p.queues.removeBehind(i, place), err.Code, err.Message)
		return
	}

	// After a crash, a message that is only in its sender's outbox would come after the run's first turn. So the
	// signal enters the inbox before the run begins, behind the messages that wait before it.
	room := acceptBytesMax
	for n := range place + 1 {
		in := *i.live.queue.At(n)
		if !in.aging.Listed() {
			continue
		}
		if p.isStepFull() { // A later step goes on with the rest.
			return
		}
		p.acceptInput(in, &room)
	}
	p.beginRun(&input{target: i, handler: i.kind.handlers[msg.HandlerRun], message: startOfSignal(signal.message), arrived: p.now})
}

// looksAhead reports whether a group is the first turn of a run that a signal may have started. Plain signals may have
// waited for that run. If the turn ended after them, the code would look in vain for the starting one.
func (g *group) looksAhead(w *msg.Workflow) bool {
	return len(w.Begin) > 0 && g.i.kind.hasStartingSignal()
}

// passesRepeat reports whether such a turn leaves an input in the queue, because that repeats the key of another one.
// It is answered after the turn, whose record remembers the keys.
func (g *group) passesRepeat(in *input, w *msg.Workflow) bool {
	key := in.message.Identity.IdempotencyKey
	if key == "" || len(g.inputs) == 0 || !g.looksAhead(w) {
		return false
	}
	return g.p.earlierAnswer(in) != nil || (in.isKeyed() && slices.ContainsFunc(g.inputs, func(earlier *input) bool {
		return nameOf(earlier.handler) == nameOf(in.handler) && earlier.message.Identity.IdempotencyKey == key
	}))
}

// continueForSignals turns the successful end of a run into a tail call to itself, if invariant 2 asks for that. It
// then ends the signals that the next pass must not get.
func (g *group) continueForSignals(r *msg.Record, o *msg.Outcome) {
	p, i, w := g.p, g.i, g.i.workflow()
	isSifted := w.Follows && p.sifted != nil && *p.sifted.placeOf(w.Run) == w.Run
	if o.Err != nil || o.Tail != nil || w.Cancelling || g.cancels() {
		return
	}

	// A search of the carried signals in each pass would make a backlog cost the square of its length. The signals
	// that this function carries need none, so only a Tail of the code leads to one.
	var strays []string
	if !isSifted {
		strays = g.carriedStrays()
	}
	if len(strays) > siftedSignalsMax || !g.needsPass(o, isSifted) {
		return
	}

	unread := g.unread(runRecord{r, p, i, new(*w)}) // no restart follows a pass, so its header needs no note of letters
	o.Begin = g.sift(o, unread)
	for _, key := range strays {
		unread.noteCarried(key, i.carriedSignal(key))
	}
	g.sifted = unread.end().Unreceived
	for _, key := range strays {
		r.Changes = append(r.Changes, msg.Change{Kind: msg.ChangeRemove, Field: msg.CarriedField, Key: key})
	}
	o.Tail = &msg.Outgoing{Target: i.ref, Handler: msg.HandlerRun}

	if p.sifted == nil {
		p.sifted = new(siftedPasses)
	}
	*p.sifted.placeOf(p.index + 1) = p.index + 1
}

// isSought reports whether the last turn of a run has looked for signals like this one, which may have a former name.
func (g *group) isSought(o *msg.Outcome, signal *msg.Delivery) bool {
	h := g.i.kind.handlers[signal.Name]
	return h != nil && slices.Contains(o.Sought.Names, h.Name)
}

// needsPass reports whether a sought signal is left, and another pass would come nearer to it.
// Requests that no pass receives would otherwise fill each first turn, and hide the signals behind them for ever.
func (g *group) needsPass(o *msg.Outcome, isSifted bool) bool {
	// Only a pass that has begun with nothing but those requests and signals shows what the next one would do.
	advances := o.Sought.HasReceived || !isSifted
	for n := range o.Begin {
		if g.isSought(o, &o.Begin[n]) {
			return advances || g.firstTurnHasRoomAfter(o.Begin[:n])
		}
		advances = advances || o.Begin[n].By.RequestID().IsZero()
	}

	if !advances {
		return false
	}
	found := false
	g.eachUndelivered(func(_ string, signal *msg.Delivery) bool {
		found = g.isSought(o, signal)
		return !found
	})
	return found
}

// firstTurnHasRoomAfter reports whether the first turn of the next pass gets one more signal after these requests.
func (g *group) firstTurnHasRoomAfter(requests []msg.Delivery) bool {
	start, _ := g.i.firstDelivery()
	return start.Size()+msg.SizeOf(requests) < g.p.batchBytes()
}

// carriedStrays returns the keys of the undelivered carried signals that are neither starting signals nor requests.
func (g *group) carriedStrays() (keys []string) {
	g.eachUndelivered(func(key string, signal *msg.Delivery) bool {
		if signal.By.RequestID().IsZero() && !g.i.kind.startsRun(signal.Name) {
			keys = append(keys, key)
		}
		return len(keys) <= siftedSignalsMax
	})
	return keys
}

// sift returns the unreceived signals and requests of a last turn that the next pass gets, and notes the others as unread.
func (g *group) sift(o *msg.Outcome, unread *unreadSignals) (kept []msg.Delivery) {
	early := -o.LateSignals // that number leaves out the requests
	for n := range o.Begin {
		if o.Begin[n].By.RequestID().IsZero() {
			early++
		}
	}

	for n := range o.Begin {
		signal := &o.Begin[n]
		isRequest := !signal.By.RequestID().IsZero()
		if isRequest || g.isSought(o, signal) {
			kept = append(kept, *signal)
		} else {
			unread.noteDelivered(signal.Name, 1, early <= 0)
		}
		if !isRequest {
			early--
		}
	}
	return kept
}

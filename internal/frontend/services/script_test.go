package services_test

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/frontend/services/fold"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/frames"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// sorts is the registry of the worlds, by handler.
var sorts = map[string]invoke.Sort{
	"fan": invoke.SortService, "quit": invoke.SortService, "ring": invoke.SortService,
	"add": invoke.SortExclusive, "hold": invoke.SortExclusive, "get": invoke.SortShared,
	"run": invoke.SortWorkflow, "resolve": invoke.SortShared, "await": invoke.SortShared, "count": invoke.SortGoCall,
}

// handle is the code of the service. The argument is a tag, whose first letter is the key of a list.
func (s *script) handle(tag string) string {
	list := tag[:1]
	switch s.input.Handler {
	case "add":
		before, drawn := s.read(), s.draw()
		s.command(frames.TypeSetState, frames.Message{}.Text(1, "").Bytes(3, value(before+tag+"="+drawn+" ")))
		return tag + "=" + drawn + " "
	case "get":
		return s.read()
	case "hold":
		return s.await(signal + frames.SignalCancel)
	case "quit":
		call := s.call("List", list, "hold", tag)
		s.command(frames.TypeSendSignal, frames.Message{}.Text(1, s.await(call-1)).Number(2, frames.SignalCancel).Bytes(4, nil))
		s.await(call)
	case "fan":
		s.send("List", list, "add", tag+".late", epoch.Add(2*time.Second))
		for n := range timedSends {
			s.send("List", list, "add", fmt.Sprint(tag, ".at", n), epoch.Add(time.Minute+time.Duration(n/2)*time.Millisecond))
		}
		first := s.send("List", list, "add", tag+".1", 0)
		s.send("List", list, "add", tag+".2", 0)
		s.send("Bell", "", "ring", "sign_1"+base64.RawURLEncoding.EncodeToString(binary.BigEndian.AppendUint32(slices.Clip(s.id), frames.AwakeableFirst)), 0)
		added := s.ask(frames.TypeAttach, frames.Message{}.Text(1, s.await(first)))
		if got := s.await(s.call("List", list, "get", tag)); !strings.Contains(got, added) {
			fail("%s has the result %q, but reads %q", tag, added, got)
		}
		s.await(signal + frames.AwakeableFirst)
		s.await(s.call(tallyKind, tag, "count", "1"))
	case "ring":
		s.ask(frames.TypeSleep, frames.Message{}.Number(1, milliseconds(epoch.Add(time.Second))))
		s.command(frames.TypeCompleteAwakeable, frames.Message{}.Text(1, tag).Bytes(2, value("")))
		return ""
	case "run":
		s.command(frames.TypeSetState, frames.Message{}.Text(1, "").Bytes(3, value(tag)))
		other := s.call("Flow", tag, "await", tag)
		s.send("Flow", tag, "resolve", tag, 0)
		s.send("Flow", tag, "resolve", tag, 0)
		if got := s.ask(frames.TypeGetPromise, nil); got != s.await(other) || !strings.HasPrefix(got, tag) {
			fail("the promise of %s is %q, and %q for another handler", tag, got, s.await(other))
		}
	case "await":
		return s.ask(frames.TypeGetPromise, nil)
	case "resolve":
		return s.ask(frames.TypeCompletePromise, frames.Message{}.Bytes(2, value(s.read()+s.draw())))
	}
	return s.await(s.call("List", list, "add", tag))
}

// timedSends is the number of a fan's sends whose timers race. Two have the same time.
const timedSends = 3

// signal is added to the number of a signal in script.results.
const signal = 1 << 32

// script stands for an SDK in one attempt. For each frame it runs the handler again from the start.
type script struct {
	w        *world
	input    *invoke.Input
	id       []byte  // of the frame Start
	state    *string // nil: it is read lazily
	commands []frames.Frame
	results  map[uint64]string
	proposed map[uint64]string
	at       int    // in commands
	last     uint64 // completion
}

func newScript(w *world, r fold.Replay) *script {
	s := &script{w: w, input: r.Input, id: r.StartID, results: map[uint64]string{}, proposed: map[uint64]string{}}
	for _, f := range r.Journal[1:] {
		if f.Type.IsCommand() {
			s.commands = append(s.commands, f)
		} else {
			s.notify(f)
		}
	}
	return s
}

// notify takes a notification. All attempts must get the same ones in the same order.
func (s *script) notify(f frames.Frame) {
	id, _ := field(f.Body, 1)
	if f.Type == frames.TypeSignal {
		id, _ = field(f.Body, 2)
		id += signal
	}
	result := text(f.Body, 5, 1) + text(f.Body, 6, 2) + text(f.Body, 16)
	if f.Type == frames.TypeProposalAck {
		result = s.proposed[id]
	}
	if _, repeated := s.results[id]; repeated {
		fail("%s gets notification %d twice", s.input.Argument, id)
	}
	place, got := fmt.Sprint(s.input.ID, len(s.results)), fmt.Sprint(id, ":", result)
	if earlier, known := s.w.notified[place]; known && earlier != got {
		fail("attempts of %s disagree: notifications %s and %s", s.input.Argument, earlier, got)
	}
	s.results[id], s.w.notified[place] = result, got
}

// next returns the next frame, which is a Suspension if the handler waits.
func (s *script) next() (f frames.Frame) {
	defer catch(&f)
	s.at, s.last = 0, 0
	s.command(frames.TypeOutput, frames.Message{}.Bytes(14, value(s.handle(string(s.input.Argument)))))
	return frames.Frame{Type: frames.TypeEnd}
}

func (s *script) command(t frames.Type, body []byte) {
	if s.at == len(s.commands) {
		s.commands = append(s.commands, frames.Frame{Type: t, Body: body})
		panic(s.commands[s.at])
	}
	if recorded := s.commands[s.at]; recorded.Type != t || !bytes.Equal(recorded.Body, body) {
		fail("the journal of %s has %x %q, want %x %q", s.input.Argument, recorded.Type, recorded.Body, t, body)
	}
	s.at++
}

func (s *script) await(id uint64) string {
	result, known := s.results[id]
	if !known {
		panic(frames.Frame{Type: frames.TypeSuspension})
	}
	return result
}

func (s *script) begin(t frames.Type, m frames.Message) uint64 {
	s.last++
	s.command(t, m.Number(11, s.last))
	return s.last
}

func (s *script) ask(t frames.Type, m frames.Message) string { return s.await(s.begin(t, m)) }

// call returns the completion of the result. The one before it has the id.
func (s *script) call(service, key, handler, argument string) uint64 {
	s.last++
	return s.begin(frames.TypeCall, frames.Message{}.Text(1, service).Text(2, handler).Text(3, argument).Text(5, key).Number(10, s.last))
}

// send returns the completion of the id.
func (s *script) send(service, key, handler, argument string, at msg.Time) uint64 {
	s.last++
	s.command(frames.TypeSend, frames.Message{}.Text(1, service).Text(2, handler).Text(3, argument).Number(4, milliseconds(at)).Text(6, key).Number(10, s.last))
	return s.last
}

// read returns the entry of the state with the empty key.
func (s *script) read() string {
	switch replays := s.at < len(s.commands); {
	case replays && s.commands[s.at].Type == frames.TypeEagerState:
		s.at++
		return text(s.commands[s.at-1].Body, 14, 1)
	case !replays && s.state != nil:
		s.command(frames.TypeEagerState, frames.Message{}.Bytes(14, value(*s.state)))
	}
	return s.ask(frames.TypeGetState, nil)
}

// draw is a run whose result differs in each attempt.
func (s *script) draw() string {
	id := s.begin(frames.TypeRun, nil)
	if _, known := s.results[id]; !known && s.proposed[id] == "" {
		s.proposed[id] = fmt.Sprint(s.w.random.Uint32())
		panic(frames.Frame{Type: frames.TypeProposal, Flags: frames.FlagAck, Body: frames.Message{}.Number(1, id).Text(14, s.proposed[id])})
	}
	return s.await(id)
}

func value(content string) []byte { return frames.Message{}.Text(1, content) }

func milliseconds(t msg.Time) uint64 { return uint64(time.Duration(t).Milliseconds()) }

// field returns the varint or the bytes of a field in a well-formed message.
func field(b []byte, want uint64) (uint64, []byte) {
	for len(b) > 0 {
		tag, first := binary.Uvarint(b)
		number, second := binary.Uvarint(b[first:])
		var body []byte
		if b = b[first+second:]; tag&7 == 2 {
			body, b = b[:number], b[number:]
		}
		if tag>>3 == want {
			return number, body
		}
	}
	return 0, nil
}

// text returns the bytes at a path of nested fields.
func text(b []byte, path ...uint64) string {
	for _, number := range path {
		_, b = field(b, number)
	}
	return string(b)
}

// attempt connects a script with a cursor, as package attempt does with a stream.
type attempt struct {
	w       *world
	task    msg.TaskRun
	cursor  *fold.Cursor
	script  *script
	batch   invoke.Batch
	permits []string // at the last watch
	stale   bool     // of an earlier owner: its batches arrive, but not its outcome
	patient bool     // it never ends the request
	closed  bool     // it has ended the request
	blocked bool     // the script waits
	ended   bool     // the batch is the last
	gone    bool

	watches, reads, observed bool
}

// offer adds the steps that the attempt can take.
func (a *attempt) offer(add func(weight int, step func())) {
	if !a.watches {
		add(4, a.watch)
	}
	settled := a.observed && a.cursor.Settled()
	switch {
	case a.script == nil && settled:
		add(4, a.begin)
	case a.script == nil || a.reads || a.ended:
	case !a.blocked:
		add(6, a.readFrame)
	case !a.patient:
		add(1, func() { a.closed, a.blocked = true, false })
	}
	if settled && len(a.batch.Frames) > 0 {
		add(3, a.submit)
	}
}

func (a *attempt) watch() {
	a.watches = true
	a.w.request(a.cursor.Watch(), func(r msg.Reply) {
		if a.gone {
			return
		}
		check(r.Err == nil, "watch: %v", r.Err)
		a.watches, a.observed = false, true
		a.permits = r.Permits
		switch err := a.cursor.Observe(&r); {
		case errors.Is(err, fold.ErrPaused):
			a.end("pause", &msg.TaskOutcome{})
		case err != nil:
			check(errors.Is(err, fold.ErrSuperseded), "observe: %v", err)
			a.die("superseded")
		case a.script != nil && !a.closed:
			for _, f := range a.cursor.News() {
				a.script.notify(f)
				a.blocked = false
			}
		}
	})
}

func (a *attempt) begin() {
	replay := a.cursor.Begin()
	if !a.w.limit.admits(a, replay.Input) {
		return
	}
	a.script = newScript(a.w, replay)
	if a.reads = a.script.input.Sort != invoke.SortService && !a.w.chance(3); a.reads {
		a.w.request(invoke.Request(msg.OperationPeek, msg.Outgoing{Target: a.script.input.Object(), Handler: invoke.ObjectState}), func(r msg.Reply) {
			check(r.Err == nil, "read the state: %v", r.Err)
			a.reads, a.script.state = false, new(text(r.Payload.Body, 4, 2))
		})
	}
}

func (a *attempt) readFrame() {
	if a.w.faults && a.w.chance(25) {
		a.die("death")
		return
	}
	f := a.script.next()
	if a.blocked = f.Type == frames.TypeSuspension && !a.closed; a.blocked {
		return
	}
	c, err := a.cursor.Check(f)
	check(err == nil, "frame %x of %s: %v", f.Type, a.script.input.Argument, err)
	a.batch.Frames, a.ended = append(a.batch.Frames, f), f.Type == frames.TypeEnd || f.Type == frames.TypeSuspension
	switch f.Type {
	case frames.TypeCall, frames.TypeSend:
		a.batch.Sorts = append(a.batch.Sorts, byte(sorts[c.Handler]))
	case frames.TypeOutput:
		a.readFrame()
	case frames.TypeSuspension:
		a.w.counts["suspension"]++
	}
}

func (a *attempt) submit() {
	a.batch.Deployment = "dp_1"
	payload := a.cursor.Seal(&a.batch)
	if a.batch = (invoke.Batch{}); a.ended {
		a.end("last batch", &msg.TaskOutcome{Output: payload})
		return
	}
	a.w.request(invoke.Request(msg.OperationSubmit, msg.Outgoing{Target: a.task.Target, Handler: invoke.RunBatch, Payload: payload}), func(r msg.Reply) {
		if r.Err != nil && !a.gone {
			a.die("superseded")
		}
	})
}

func (a *attempt) die(cause string) {
	a.end(cause, &msg.TaskOutcome{Err: msg.Errorf(msg.CodeUnavailable, "%s", cause), Retryable: true, Pause: time.Millisecond})
}

func (a *attempt) end(cause string, o *msg.TaskOutcome) {
	a.w.counts[cause]++
	if a.gone = true; !a.stale {
		o.Target, o.Name, o.Attempt = a.task.Target, a.task.Task.Name(), a.task.Task.Attempt
		a.w.step(partitionOf(o.Target), msg.Command{Kind: msg.CommandTask, Task: o})
	}
}

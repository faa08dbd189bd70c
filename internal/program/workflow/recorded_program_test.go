package workflow_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
	"github.com/holdfast-io/holdfast/internal/program/workflow"
)

// This file generates and interprets the programs of recorded_test.go. The recorded hashes depend on every
// choice in it, so new features need a generator and a file of hashes of their own.

// dice makes choices from the raw output of PCG, which is the same in all versions of Go.
type dice struct{ source *rand.PCG }

func (d dice) below(n int) int  { return int(d.source.Uint64() % uint64(n)) }
func (d dice) oneIn(n int) bool { return d.below(n) == 0 }

func pick[V any](d dice, values ...V) V { return values[d.below(len(values))] }

// statement is one statement of a generated program.
type statement struct {
	Verb   string
	Text   string
	Number int  // selects a duration, a policy or a size
	Awaits bool // the program waits for the statement's future at once
	Strict bool // an error ends the enclosing function
	Body   []statement
}

// themes are the vocabularies of programs. A narrow one reaches the rare combinations of its features.
var themes = []string{
	"activity call read child timer signal promise event invoke send launch finish local request id random patch refuse " +
		"show select all any ready when await go scope timeout shield undo cleanup fail panic",
	"activity activity call child child timer go go undo cleanup fail select shield",
	"activity activity child child call timer go go cleanup send",
	"activity activity child timer signal promise when go scope timeout timeout shield select undo",
	"id id random local local signal request promise activity call child go select ready patch undo fail",
	"child child call activity go go go",
	"activity activity activity local id undo undo undo cleanup fail",
}

// generateBlock returns statements of which one in awaitOdds is awaited at once.
func generateBlock(d dice, words []string, awaitOdds, depth int) []statement {
	block := make([]statement, 1+depth+d.below(3+2*depth))
	for n := range block {
		s := statement{Verb: pick(d, words...), Text: pick(d, "a", "b"), Number: d.below(12), Awaits: d.oneIn(awaitOdds), Strict: d.oneIn(2)}
		if depth > 0 && slices.Contains([]string{"go", "scope", "timeout", "shield", "undo", "cleanup"}, s.Verb) {
			s.Body = generateBlock(d, words, 2, depth-1)
		}
		block[n] = s
	}
	return block
}

// edited returns a block with one change, as a deployment makes it.
func edited(d dice, block []statement) []statement {
	block = slices.Clone(block)
	n := d.below(len(block))
	switch d.below(4) {
	case 0:
		block[n] = statement{Verb: "show"}
	case 1:
		block[n].Number++
	case 2:
		block[n].Awaits = !block[n].Awaits
	default:
		block = slices.Insert(block, n, statement{Verb: pick(d, "id", "random", "patch"), Text: "a"})
	}
	return block
}

// duration lies on either side of the bounds with which a run waits at its end.
func (s *statement) duration() time.Duration {
	return []time.Duration{time.Second, 5 * time.Second, 20 * time.Second, time.Hour}[s.Number%4]
}

func (s *statement) input() msg.Payload {
	padding := 0
	if s.Number == 11 {
		padding = msg.StepInputMax
	}
	return text(fmt.Sprintf(`{"number":%d,"text":"%s"}`, s.Number, strings.Repeat(s.Text, 1+padding)))
}

// generated is a generated workflow.
type generated struct {
	Block               []statement
	Locks, Tails, Large bool
}

var (
	lockedEntity = msg.Ref{Kind: "entity", Key: "e"}
	lockedKeys   = []msg.LockKey{{Ref: lockedEntity}}
)

func (g generated) run(x *workflow.Context, _ msg.Payload) (msg.Payload, *msg.Error) {
	var e execution
	x.RecordEdition()
	x.Answer("seen", func(msg.Payload) (msg.Payload, *msg.Error) { return text(strings.Join(e.seen, ";")), nil })
	if g.Locks {
		if err := x.TakeLocks(lockedKeys, nil); err != nil {
			return msg.Payload{}, err
		}
	}
	err := e.block(x, g.Block)
	result := text(strings.Join(e.seen, ";"))
	if g.Large {
		result = text(strings.Repeat("large", 500))
	}
	if g.Tails {
		x.Tail(msg.Outgoing{Target: x.Target(), Handler: msg.HandlerRun, Payload: result, Hold: x.PassesLocks(lockedKeys, nil)})
	}
	return result, err
}

// execution has the variables of a generated workflow.
type execution struct {
	seen    []string
	futures []*workflow.Future
	id      string // from the last NewID
}

func (e *execution) see(value any) { e.seen = append(e.seen, fmt.Sprint(value)) }

func (e *execution) block(x *workflow.Context, block []statement) *msg.Error {
	for n := range block {
		if err := e.statement(x, &block[n]); err != nil {
			e.see(err.Code)
			if block[n].Strict {
				return err
			}
		}
	}
	return nil
}

func (e *execution) statement(x *workflow.Context, s *statement) *msg.Error {
	if s.Number == 7 {
		x = x.WithLabel(s.Text)
	}
	f := e.start(x, s)
	switch {
	case f == nil:
		return e.control(x, s)
	case s.Awaits:
		return e.await(x, f)
	}
	e.futures = append(e.futures, f)
	return nil
}

func (e *execution) await(x *workflow.Context, f *workflow.Future) *msg.Error {
	if err := x.Await(f); err != nil {
		return err
	}
	result, err := f.Outcome()
	e.see(string(result.Body))
	return err
}

// start returns the future of a statement, or nil if its verb has none.
func (e *execution) start(x *workflow.Context, s *statement) *workflow.Future {
	out := msg.Outgoing{Target: lockedEntity, Handler: s.Verb, Payload: s.input(), Reads: s.Verb == "read"}
	policy := workflow.ParentClose(s.Number % 3)
	switch s.Verb {
	case "activity":
		return x.Activity(s.Text, s.input(), &workflow.Options{})
	case "call", "read":
		out.Identity.IdempotencyKey = e.id
		if x.Locked() {
			return x.CallLocked(out, !out.Reads)
		}
		return x.Call(out)
	case "child":
		out.Target, out.Handler = msg.Ref{Kind: "child", Key: x.NewKey()}, msg.HandlerRun
		if x.Locked() && s.Number < 8 {
			return x.ChildLocked(out, policy, s.Text == "a")
		}
		return x.Child(out, policy)
	case "invoke":
		input := &invoke.Input{ID: invoke.ID(msg.FingerprintOf(x.NewInvocationID())), Argument: s.input().Body}
		return x.Invoke(input, invoke.Start(input, true, 0), policy)
	case "event":
		out.Kind = msg.MessageEventPrepare
		return x.Raise(out, lockedKeys)
	case "timer":
		return in(x, s.duration())
	case "signal":
		return x.Receive(s.Text)
	case "promise":
		f, id := x.Promise(func(msg.Payload, bool) *msg.Error { return nil })
		e.see(id)
		return f
	case "when":
		enough := len(e.seen) + s.Number/8
		return x.When(func() bool { return len(e.seen) >= enough })
	case "go":
		return x.Go(func(x *workflow.Context) *msg.Error { return e.block(x, s.Body) })
	}
	return nil
}

// control runs the statements that have a body, or that wait for earlier futures.
func (e *execution) control(x *workflow.Context, s *statement) *msg.Error {
	body := func(x *workflow.Context) *msg.Error { return e.block(x, s.Body) }
	recent := slices.Clone(e.futures[max(len(e.futures)-2, 0):])
	switch s.Verb {
	case "undo":
		x.OnFailure(body)
	case "cleanup":
		x.Cleanup(body)
	case "shield":
		return body(x.WithoutCancel())
	case "scope":
		inner, stop := x.WithCancel()
		err := body(inner)
		stop()
		return err
	case "timeout":
		inner, stop := x.WithTimeout(s.duration())
		err := body(inner)
		if s.Awaits {
			stop()
		}
		return err
	case "select", "all", "any":
		x.ForgetWins()
		waits := map[string]func([]*workflow.Future) (int, *msg.Error){"select": x.Select, "all": x.All, "any": x.Any}
		index, err := waits[s.Verb](append(recent, in(x, s.duration())))
		e.see(index)
		return err
	case "ready":
		for _, f := range recent {
			e.see(x.Ready(f))
		}
	case "await":
		if len(recent) > 0 {
			return e.await(x, recent[0])
		}
	default:
		return e.simple(x, s)
	}
	return nil
}

func (e *execution) simple(x *workflow.Context, s *statement) *msg.Error {
	switch s.Verb {
	case "send":
		x.SendLocked(msg.Outgoing{Target: lockedEntity, Handler: s.Verb, Payload: s.input()})
	case "launch":
		x.SendActivity(s.Text, s.input(), func(now msg.Time) (msg.Task, error) { return new(workflow.Options).Task(s.Text, s.input(), now), nil })
	case "finish":
		return x.Finish()
	case "local":
		return e.local(x, s)
	case "request":
		f := x.Receive("request")
		if err := e.await(x, f); err != nil || !s.Awaits {
			return err
		}
		x.Reply("request", f, s.input(), nil)
	case "id":
		e.id = x.NewID()
		e.see(e.id)
	case "random":
		e.see(x.Rand().Uint64())
	case "patch":
		e.see(x.Patch(s.Text))
	case "refuse":
		e.see(x.RefuseValue(workflow.Refusal{}))
	case "show":
		x.SetProgress("w", text(fmt.Sprint(x.Outstanding(), int64(x.Now()))), nil)
		x.SetAttribute("w", msg.Header{Name: s.Text, Value: fmt.Sprint(len(e.seen))}, nil)
	case "fail":
		return msg.Errorf("refused", "statement %d", s.Number)
	default:
		panic(s.Verb)
	}
	return nil
}

func (e *execution) local(x *workflow.Context, s *statement) *msg.Error {
	result, err := x.LocalThen(s.Text, msg.Payload{}, &workflow.Options{}, func(ctx context.Context, _ msg.Payload) workflow.Verdict {
		switch s.Number {
		case 0:
			return workflow.Verdict{Err: msg.Errorf("declined", "by a local step")}
		case 11:
			return workflow.Verdict{Output: s.input()}
		}
		return workflow.Verdict{Output: text(workflow.AttemptOf(ctx).ID())}
	}, func(msg.Payload) { e.see(x.NoteFields(s.Text)) })
	e.see(len(result.Body))
	return err
}

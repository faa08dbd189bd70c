package main

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	restate "github.com/restatedev/sdk-go"
)

type script = []operation

// operation is a name with its operands.
type operation []json.RawMessage

// operand returns the zero value for one that is missing.
func operand[T any](o operation, n int) (value T) {
	if n < len(o) {
		if err := json.Unmarshal(o[n], &value); err != nil {
			panic(err)
		}
	}
	return value
}

func (o operation) text(n int) string { return operand[string](o, n) }

func (o operation) milliseconds(n int) time.Duration {
	return operand[time.Duration](o, n) * time.Millisecond
}

type performer struct {
	ctx  restate.WorkflowContext
	sent string // the id of the last send
}

// none is the result of an operation without one.
type none struct{}

func (p *performer) perform(s script) ([]any, error) {
	results := []any{}
	for _, o := range s {
		result, err := p.value(o)
		if err != nil {
			return nil, err
		}
		if _, empty := result.(none); !empty {
			results = append(results, result)
		}
	}
	return results, nil
}

// value performs an operation, and returns its result.
func (p *performer) value(o operation) (any, error) {
	switch ctx := p.ctx; o.text(0) {
	case "echo":
		return o[1], nil
	case "get":
		return restate.Get[any](ctx, o.text(1))
	case "keys":
		keys, err := restate.Keys(ctx)
		slices.Sort(keys)
		return append([]string{}, keys...), err
	case "run":
		return p.run(o.text(1), "", operand[uint](o, 2))
	case "call":
		return p.client(o.text(1)).Request(o[2], restate.WithIdempotencyKey(o.text(3)))
	case "all":
		return p.callAll(o.text(1), operand[[]json.RawMessage](o, 2))
	case "attach":
		if len(o) > 1 {
			return restate.AttachInvocation[any](ctx, o.text(1)).Response()
		}
		return restate.AttachInvocation[any](ctx, p.sent).Response()
	case "try":
		results, err := p.perform(operand[script](o, 1))
		if restate.IsTerminalError(err) {
			return restate.AsTerminalError(err).Code(), nil
		}
		return results, err
	case "if":
		if _, err := probe(o.text(1), ""); err != nil {
			return p.perform(operand[script](o, 3))
		}
		return p.perform(operand[script](o, 2))
	case "await":
		return p.race(o.text(1))
	case "race":
		return p.race(o.text(1), o.text(2))
	case "signal":
		return restate.Signal[any](ctx, o.text(1)).Result()
	case "promise":
		return restate.Promise[any](ctx, o.text(1)).Result()
	case "peek":
		return restate.Promise[any](ctx, o.text(1)).Peek()
	case "header":
		return ctx.Request().Headers.Get(o.text(1)), nil
	case "large":
		text, err := restate.Run(ctx, func(restate.RunContext) (string, error) { return strings.Repeat("x", operand[int](o, 1)), nil })
		return len(text), err
	}
	return none{}, p.effect(o)
}

// effect performs an operation without a result.
func (p *performer) effect(o operation) (err error) {
	switch ctx := p.ctx; o.text(0) {
	case "set":
		restate.Set(ctx, o.text(1), o[2])
	case "append":
		var list []json.RawMessage
		if list, err = restate.Get[[]json.RawMessage](ctx, o.text(1)); err == nil {
			restate.Set(ctx, o.text(1), append(list, o[2]))
		}
	case "clear":
		restate.Clear(ctx, o.text(1))
	case "clearAll":
		restate.ClearAll(ctx)
	case "fail":
		err = restate.ToTerminalError(restate.TerminalErrorf("%s", o.text(2)), restate.WithErrorCode(operand[restate.Code](o, 1)))
	case "probe":
		_, err = probe(o.text(1), "")
	case "visit":
		_, err = p.run(o.text(1), ctx.Request().ID, 0)
	case "sleep":
		err = restate.Sleep(ctx, o.milliseconds(1))
	case "send":
		p.sent = p.client(o.text(1)).Send(o[2], restate.WithDelay(o.milliseconds(3))).GetInvocationId()
	case "cancel":
		restate.CancelInvocation(ctx, p.sent)
	case "resolve":
		restate.ResolveAwakeable(ctx, o.text(1), o[2])
	case "raise":
		restate.ResolveSignal(ctx, o.text(1), o.text(2), o[3])
	case "complete":
		err = restate.Promise[any](ctx, o.text(1)).Resolve(o[2])
	case "reject":
		err = restate.Promise[any](ctx, o.text(1)).Reject(restate.TerminalErrorf("%s", o.text(2)))
	default:
		err = restate.TerminalErrorf("unknown operation %s", o[0])
	}
	return err
}

// run visits the probe in a step. With attempts, the step has a retry policy.
func (p *performer) run(name, note string, attempts uint) (int, error) {
	options := []restate.RunOption{restate.WithName(name)}
	if attempts > 0 {
		options = append(options, restate.WithMaxRetryAttempts(attempts), restate.WithInitialRetryInterval(10*time.Millisecond))
	}
	return restate.Run(p.ctx, func(restate.RunContext) (int, error) { return probe(name, note) }, options...)
}

// client takes service/handler or service/key/handler.
func (p *performer) client(target string) restate.Client[any, any] {
	parts := strings.Split(target, "/")
	if len(parts) == 2 {
		return restate.Service[any](p.ctx, parts[0], parts[1])
	}
	return restate.Object[any](p.ctx, parts[0], parts[1], parts[2])
}

func (p *performer) callAll(target string, inputs []json.RawMessage) (results []any, _ error) {
	var calls []restate.ResponseFuture[any]
	for _, input := range inputs {
		calls = append(calls, p.client(target).RequestFuture(input))
	}
	for _, call := range calls {
		result, err := call.Response()
		if err != nil {
			return nil, err
		}
		results = append(results, result)
	}
	return results, nil
}

// race gives the probe an awakeable for each name, and returns the first result.
func (p *performer) race(names ...string) (any, error) {
	var awakeables []restate.Future
	for _, name := range names {
		made := restate.Awakeable[any](p.ctx)
		if _, err := p.run(name, made.Id(), 0); err != nil {
			return nil, err
		}
		awakeables = append(awakeables, made)
	}
	first, err := restate.WaitFirst(p.ctx, awakeables...)
	if err != nil {
		return nil, err
	}
	return first.(restate.AwakeableFuture[any]).Result()
}

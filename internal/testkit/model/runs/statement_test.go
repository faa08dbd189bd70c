//go:build integration

package runs

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/model/script"
)

// strand interprets statements, one after the other.
type strand struct {
	*program
	path     string
	deadline time.Duration // the earliest of its scopes, or 0
	results  []string      // the keys of the work that it has awaited
}

func (s *strand) fork() *strand {
	forked := *s
	forked.results = slices.Clone(s.results)
	return &forked
}

func (s *strand) key(n *script.Node) string { return fmt.Sprintf("%s.%d", s.path, n.Line) }

func errorOf[T any](_ T, err error) error { return err }

func (s *strand) block(ctx flow, n *script.Node) error {
	for _, statement := range n.Body {
		if err := s.statement(ctx, statement); err != nil && !statement.Has("tolerate") {
			return err
		}
	}
	return nil
}

func (s *strand) statement(ctx flow, n *script.Node) error {
	switch n.Op {
	case "activity", "step", "ship":
		return s.call(ctx, n, s.request(ctx, n))
	case "series":
		return s.series(ctx, n)
	case "sleep":
		return s.sleep(ctx, n)
	case "promise":
		return errorOf(holdfast.Select(ctx, holdfast.NewPromise[task](ctx), ctx.Timer(n.Time("for"))))
	case "fail":
		return errRefused
	case "child":
		return errorOf(s.begin(ctx, n).Await(ctx))
	case "go":
		return s.block(ctx, n)
	case "scope":
		return s.scope(ctx, n)
	case "all", "any", "select", "start":
		return s.group(ctx, n)
	case "outwait", "outrun", "expire", "abort", "outfail":
		return s.race(ctx, n)
	case "pay", "prepay":
		return s.pay(ctx, n)
	case "charge", "wire", "mail", "debit", "withdraw", "subcontract", "transfer", "deliver", "approval", "consent":
		if s.root.Op == script.Repairs {
			return s.wire(ctx, n)
		}
		return s.leg(ctx, n)
	case "bill":
		return s.bill(ctx, n)
	case "batch":
		return s.batch(ctx, n)
	case "sweep":
		ctx.Cleanup(func(ctx flow) error { return s.call(ctx, n, s.request(ctx, n)) })
	case "undo":
		ctx.OnFailure(s.atEnd(n))
	case "cleanup":
		ctx.Cleanup(s.atEnd(n))
	case "crash", "stop", "drain", "restart", "repair", "change", "bulk", "suspend", "restore", "wait": // the operator does these
	case "cancel", "sign", "order", "rush", "retry", "repeat": // and customers do these
	default:
		panic("unknown statement " + n.Op)
	}
	return nil
}

// atEnd returns a compensation or cleanup. Those are outside of all scopes.
func (s *strand) atEnd(n *script.Node) func(flow) error {
	return func(ctx flow) error {
		outside := s.fork()
		outside.deadline = 0
		return outside.block(ctx, n)
	}
}

func (s *strand) deadlineAfter(ctx flow, d time.Duration) time.Duration {
	deadline := ctx.Now().Sub(s.partner.began) + d
	if s.deadline == 0 {
		return deadline
	}
	return min(s.deadline, deadline)
}

func (s *strand) scope(ctx flow, n *script.Node) error {
	inside := s.fork()
	inside.deadline = s.deadlineAfter(ctx, n.Time("for"))
	scope, stop := ctx.WithTimeout(n.Time("for"))
	defer stop()
	return inside.block(scope, n)
}

func (s *strand) request(ctx flow, n *script.Node) request {
	r := request{Key: s.key(n), Effect: done, Takes: n.Time("for"), Heeds: n.Has("heeds"), Deadline: s.deadline, Uses: s.results}
	for _, m := range []manner{refuses, failsOnce, staysDown, ships} {
		if n.Has(string(m)) || n.Op == string(m) {
			r.Manner = m
		}
	}
	if n.Has("resets") {
		r.Manner = hangsUp
	}
	if n.Has("within") {
		r.Deadline = s.deadlineAfter(ctx, n.Time("within"))
	}
	return r
}

// options makes the retries explicit, because local work has other defaults.
func (s *strand) options(n *script.Node) []holdfast.ActivityOption {
	retry := holdfast.Retry{First: time.Second, Attempts: 10}
	if n.Has("down") {
		retry.Attempts = 2 // a single pause keeps the sums of times distinct
	}
	options := []holdfast.ActivityOption{retry}
	if s.root.Op == script.Wires {
		options = nil
	}
	if n.Has("local") || s.root.Has("inline") {
		options = append(options, holdfast.Local())
	}
	if n.Has("within") {
		options = append(options, holdfast.Within(n.Time("within")))
	}
	return options
}

func (s *strand) call(ctx flow, n *script.Node, r request) (err error) {
	if n.Op == "step" || n.Has("steps") {
		r.Inline = true
		_, err = holdfast.Step(ctx, "step", func(ctx context.Context) (task, error) { return s.attempt(ctx, r) }, s.options(n)...)
	} else {
		_, err = work.Call(ctx, r, s.options(n)...)
		s.noteOutcome(r, err)
	}
	if err == nil {
		s.results = append(s.results, r.Key)
	}
	return err
}

func (s *strand) series(ctx flow, n *script.Node) error {
	for i := range n.Int("n") {
		r := s.request(ctx, n)
		r.Key += fmt.Sprint("#", i+1)
		if err := s.call(ctx, n, r); err != nil {
			return err
		}
	}
	return nil
}

// sleep reads the partner's clock before and after a sleep. It makes no step for that, which would end the turn.
func (s *strand) sleep(ctx flow, n *script.Node) error {
	r := request{Key: s.key(n), Takes: n.Time("for")}
	s.partner.note(record{request: r, event: asleep})
	if err := ctx.Sleep(r.Takes); err != nil {
		return err
	}
	s.partner.note(record{request: r, event: awake})
	return nil
}

// begin starts a statement. All but activities and children need a strand for that.
func (s *strand) begin(ctx flow, n *script.Node) future {
	switch n.Op {
	case "activity":
		if s.root.Op != script.Wires { // whose strands note the outcomes
			return work.Start(ctx, s.request(ctx, n), s.options(n)...)
		}
	case "child":
		id := s.key(n)
		if n.Has("anonymous") {
			id = ""
		}
		return workflowOf(n).Start(ctx, id, task{Line: n.Line, Path: s.key(n)}, holdfast.OnParentClose(closePolicy(n)), policyOf(n))
	}
	forked := s.fork()
	return holdfast.Go(ctx, func(ctx flow) (task, error) { return task{}, forked.statement(ctx, n) })
}

func closePolicy(child *script.Node) holdfast.ClosePolicy {
	switch {
	case child.Has("abandon"):
		return holdfast.AbandonChild
	case child.Has("wait"):
		return holdfast.WaitForChild
	}
	return holdfast.CancelChild
}

func (s *strand) group(ctx flow, n *script.Node) error {
	var futures []future
	var awaitables []holdfast.Awaitable
	for _, member := range n.Body {
		begun := s.begin(ctx, member)
		futures = append(futures, begun)
		awaitables = append(awaitables, begun)
	}
	switch {
	case len(futures) == 0:
		return nil
	case n.Op == "start":
		if n.Body[0].Op == "activity" {
			futures[0].Ready(ctx) // The run may end before this activity begins, and the code shows that it means that.
		}
		return nil
	case n.Op == "any":
		return errorOf(holdfast.Any(ctx, futures...))
	case n.Op == "select":
		return errorOf(holdfast.Select(ctx, awaitables...))
	}
	return errorOf(holdfast.All(ctx, futures...))
}

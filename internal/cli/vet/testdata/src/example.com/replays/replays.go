package replays

import (
	"fmt"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast"
)

var (
	lock  sync.Mutex
	total int
)

func count() {
	lock.Lock()
	defer lock.Unlock()
	total++
}

type metrics struct{ runs int }

func (m *metrics) flush() { fmt.Println(m.runs) }

func effects(ctx *holdfast.WorkflowContext, m *metrics) {
	began := ctx.Now()
	ctx.UnlessReplaying(func() {
		took := time.Since(began)
		took /= 2
		total++
		count()
		fmt.Println(took)
	})
	ctx.UnlessReplaying(count)
	ctx.UnlessReplaying(m.flush)
	count() // want `count leads to`
}

func (m *metrics) shared(ctx *holdfast.WorkflowContext) {
	ctx.UnlessReplaying(func() { m.runs++ })
}

func eachMetric(ctx *holdfast.WorkflowContext, counts map[string]int) {
	for name, count := range counts {
		ctx.UnlessReplaying(func() { fmt.Println(name, count) })
	}
}

func build(m *metrics) func(*holdfast.WorkflowContext) {
	return func(ctx *holdfast.WorkflowContext) {
		ctx.UnlessReplaying(func() { m.runs++ })
	}
}

type order struct{ lines map[string]int }

func changes(ctx *holdfast.WorkflowContext, in order) (at time.Time) {
	first := false
	ctx.UnlessReplaying(func() {
		first = true          // want `change of first in UnlessReplaying is left out by a replay`
		at = time.Now()       // want `change of at in UnlessReplaying`
		in.lines["a"]++       // want `change of in in UnlessReplaying`
		delete(in.lines, "b") // want `change of in in UnlessReplaying`
		for range 2 {
			func() { first = !first }() // want `change of first in UnlessReplaying`
		}
		fmt.Println(ctx.Now()) // want `context in UnlessReplaying parks the run`
	})
	_ = func(strand *holdfast.WorkflowContext) {
		strand.UnlessReplaying(func() { first = false }) // want `change of first in UnlessReplaying`
	}
	return at
}

// counter keeps the context, so its method has no role of its own.
type counter struct{ ctx *holdfast.WorkflowContext }

func (c counter) add() { c.ctx.UnlessReplaying(func() { count() }) }

func wrapped(ctx *holdfast.WorkflowContext) { counter{ctx}.add() }

func throughVariables(ctx *holdfast.WorkflowContext, m *metrics) (first bool) {
	add := func() { total++ }
	ctx.UnlessReplaying(add)

	inner := func(n int) { total += n }
	var outer func()
	outer = func() { inner(1) }
	ctx.UnlessReplaying(outer)

	flush := m.flush
	ctx.UnlessReplaying(flush)
	once(ctx, func() { count() })
	unless := ctx.UnlessReplaying
	unless(func() { count() })

	change := func() { first = true } // want `change of first in UnlessReplaying`
	ctx.UnlessReplaying(change)
	both := func() { count() } // want `count leads to`
	ctx.UnlessReplaying(both)
	both()
	always(ctx, func() { count() }) // want `count leads to`
	return first
}

func once(ctx *holdfast.WorkflowContext, fn func()) { ctx.UnlessReplaying(fn) }

func always(ctx *holdfast.WorkflowContext, fn func()) {
	ctx.UnlessReplaying(fn)
	fn()
}

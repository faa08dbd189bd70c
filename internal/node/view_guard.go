package node

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/engine/field"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
)

// A loop waits indexTicks times indexTick for an index, which should take microseconds. A pause of the whole process
// counts as one tick.
const (
	indexTick  = time.Second
	indexTicks = 10
)

var errIndexExited = errors.New("the index has called runtime.Goexit: it must return")

// indexGuard calls the indexes of a program for the loops of a log group, so that their code cannot stop a loop.
// While a call blocks, further calls for its view fail at once. So each view blocks at most one goroutine for each loop.
type indexGuard struct {
	index   view.Func
	logger  *slog.Logger
	blocked sync.Map // *indexCall, by view
	exited  sync.Map // has the views whose exit is logged
}

// indexCall is a call on its own goroutine.
type indexCall struct {
	view.Call
	result  view.Result
	ended   chan struct{}
	givenUp error
}

// GuardIndexes returns the function that partitions and requests call in place of index, which may be nil.
func GuardIndexes(index view.Func, logger *slog.Logger) view.Func {
	if index == nil {
		return nil
	}
	return (&indexGuard{index: index, logger: logger}).call
}

func (g *indexGuard) call(c *view.Call) view.Result {
	if err := g.blocks(c.Index.View); err != nil {
		return view.Result{Err: err}
	}
	if field.ReadsRows(c.State.Fields) {
		field.Share(c.State.Fields, new(sync.Mutex))
	}

	own := &indexCall{Call: *c, ended: make(chan struct{})}
	go g.run(own)
	if own.wait() {
		return own.result
	}

	c.State = msg.Snapshot{} // otherwise the partition takes a later read of the call for a failure of the store
	own.givenUp = fmt.Errorf("the index blocks since its call for %s: it must not wait", c.Ref)
	g.blocked.Store(c.Index.View, own)
	g.logger.Error("an index blocks, and its view gets failures in place of rows: mend the index, and raise its version",
		"view", c.Index.View, "kind", c.Ref.Kind, "key", c.Ref.Key)
	return view.Result{Err: own.givenUp}
}

// blocks returns an error if a call for a view was given up, and has not returned since.
func (g *indexGuard) blocks(name string) error {
	known, ok := g.blocked.Load(name)
	if !ok {
		return nil
	}
	select {
	case <-known.(*indexCall).ended:
		g.blocked.CompareAndDelete(name, known)
		return nil
	default:
		return known.(*indexCall).givenUp
	}
}

func (g *indexGuard) run(c *indexCall) {
	c.result.Err = errIndexExited
	defer func() {
		if errors.Is(c.result.Err, errIndexExited) {
			if _, isLogged := g.exited.LoadOrStore(c.Index.View, true); !isLogged {
				g.logger.Error("an index has not returned: mend it, and raise its version", "view", c.Index.View, "kind", c.Ref.Kind, "key", c.Ref.Key)
			}
		}
		close(c.ended)
	}()
	defer rows.Catch(&c.result.Err)
	if c.Limit == 0 {
		c.result = g.index(&c.Call)
		return
	}
	began := time.Now()
	c.result = g.index(&c.Call)
	c.result.Took = time.Since(began)
}

// wait reports whether the call has ended in time. Its waits for the store do not count.
func (c *indexCall) wait() bool {
	timer := time.NewTimer(indexTick)
	defer timer.Stop()
	for ticks := 0; ticks < indexTicks; timer.Reset(indexTick) {
		select {
		case <-c.ended:
			return true
		case <-timer.C:
		}
		if field.FailureOf(c.State.Fields) == nil {
			ticks++
		}
	}
	return false
}

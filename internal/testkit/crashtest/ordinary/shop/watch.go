package shop

import (
	"sync"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ordinary/tally"
)

// A customer watches a price board all day. The watch may skip prices, but must not end, go back or miss the last one.

type price struct {
	Number int
	Final  bool
}

var (
	boards = holdfast.NewEntity[price]("board")
	post   = holdfast.NewUpdate[price, holdfast.Void](boards, "post")
)

const (
	boardKey        = "board-1"
	pricesPerSecond = 40
)

func watchParts(*process) []holdfast.Part {
	return []holdfast.Part{post.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[price], p price) error {
		ctx.State = p
		return nil
	}))}
}

func watchTraffic(d *Day) {
	var watcher sync.WaitGroup
	watcher.Go(d.watchBoard)
	send := func(p price) {
		d.request("update", boardKey, func() error {
			_, err := post.Call(d.client, boardKey, p)
			return err
		})
	}
	d.inTurn(d.perSecond(pricesPerSecond), func(number int) { send(price{Number: number}) })
	send(price{Final: true})
	watcher.Wait()
}

func (d *Day) watchBoard() {
	last := 0
	lastAt := time.Now()
	for seen, err := range boards.Watch(d.client, boardKey) {
		switch {
		case err != nil:
			d.Tally.Add(tally.FailedRequest, lastAt, "watch of %s after price %d: %v", boardKey, last, err)
			return
		case seen.State.Final:
			return
		case seen.State.Number < last:
			d.Tally.Add(tally.WrongBooks, lastAt, "watch of %s: got price %d after %d", boardKey, seen.State.Number, last)
		}
		d.Tally.Measure("between: watched states", lastAt)
		last = seen.State.Number
		lastAt = time.Now()
	}
	d.Tally.Add(tally.FailedRequest, lastAt, "watch of %s has ended after price %d", boardKey, last)
}

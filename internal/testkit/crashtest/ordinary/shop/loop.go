package shop

import (
	"fmt"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ordinary/tally"
)

// A till is a loop that takes numbered receipts as signals all day. It must get each one once, and in order.

type tillState struct {
	Last       int
	Unexpected []receipt
}

type receipt struct {
	Number int
	Sent   time.Time
	Final  bool
}

var (
	till = holdfast.NewLoop[tillState]("till")
	ring = holdfast.NewSignal[receipt](till, "ring")
)

const receiptsPerSecond = 20

func loopParts(p *process) []holdfast.Part {
	return []holdfast.Part{till.Handle(func(ctx *holdfast.WorkflowContext, state *tillState) (bool, error) {
		r, err := ring.Receive(ctx).Await(ctx)
		if err != nil {
			return false, err
		}
		if r.Number != state.Last+1 {
			state.Unexpected = append(state.Unexpected, r)
		}
		state.Last = r.Number
		return r.Final, nil
	}).Retain(p.retention)}
}

func loopTraffic(d *Day) {
	const id = "till-1"
	began := time.Now()
	if !start(d, till.Workflow, id, tillState{}) {
		return
	}
	sent := 0
	send := func(r receipt) {
		sent++
		r.Number = sent
		r.Sent = time.Now()
		d.request("signal", fmt.Sprint(sent, " of ", id), func() error { return ring.Submit(d.client, id, r) })
	}
	d.inTurn(d.perSecond(receiptsPerSecond), func(int) { send(receipt{}) })
	send(receipt{Final: true})
	state, _ := finish(d, till.Workflow, id, began, nil)
	for _, r := range state.Unexpected {
		d.Tally.Add(tally.WrongBooks, r.Sent, "%s got receipt %d twice, or missed the one before", id, r.Number)
	}
}

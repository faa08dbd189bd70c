package courier

import (
	"maps"
	"slices"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/crossing"
)

// A poller asks about all its starts in rounds, each of which is one activity. A round either waits until a start has
// ended, or only looks. A new start interrupts a wait, because that does not cover it. A look follows, which nothing
// interrupts, so that a stream of new starts cannot keep all answers away.

// pollerField is the map with the waiters of a poller, by the keys of their starts.
const pollerField = "waits"

const (
	// waitsMax bounds the starts of one poller, and so its records and its pauses. It passes further ones on.
	waitsMax = 512
	// pausePerWait is the least time between the beginnings of two rounds, for each start. A round costs both sides
	// about 10 µs for each, so a busy poller takes a small share of a processor. A full one pauses for a quarter second.
	pausePerWait = 500 * time.Microsecond
	// roundPauseMax is the longest pause after a failed round.
	roundPauseMax = 5 * time.Second
)

// waiter is a child that waits for its start.
type waiter struct {
	ID      string   `json:"id"`
	ReplyTo *address `json:"reply_to"`
}

// watch is the input of handlerWatch.
type watch struct {
	waiter
	Workflow string `json:"workflow"`
	Key      string `json:"key"`             // of the start
	Depth    int    `json:"depth,omitempty"` // see msg.Remote.RemotePollerOf
}

// pollerRoot describes the present round of a poller.
type pollerRoot struct {
	Workflow string   `json:"workflow"`
	Due      msg.Time `json:"due"` // of its beginning
	Looks    bool     `json:"looks,omitempty"`
	Behind   bool     `json:"behind,omitempty"` // starts have come during the look
}

// round is the input of the activities that ask about starts. Their output is a crossing.Report.
type round struct {
	crossing.Question
	Workflow string `json:"workflow"`
	Looks    bool   `json:"looks,omitempty"`
}

// poller is a turn of a poller.
type poller struct {
	to      *callee
	turn    *msg.Turn
	outcome *msg.Outcome
}

func (c *callee) watchMessage(w *watch) msg.Outgoing {
	return msg.Outgoing{Target: c.RemotePollerOf(msg.Ref{Kind: w.Workflow, Key: w.ID}, w.Depth), Handler: handlerWatch, Payload: encode(w)}
}

// watch adds a start.
func (l poller) watch() error {
	w, err := decode[watch](l.turn.Message.Payload.Body)
	if err != nil {
		return err
	}
	state := &l.turn.State
	if state.Fields != nil && state.Fields.Len(pollerField) >= waitsMax && w.Depth < msg.RemotePollerDepthMax {
		w.Depth++
		l.outcome.Sends = []msg.Outgoing{l.to.watchMessage(&w)}
		return nil
	}

	root, err := rootOf[pollerRoot](l.turn)
	if err != nil {
		return err
	}
	l.outcome.Changes = []msg.Change{{Kind: msg.ChangePut, Field: pollerField, Key: w.Key, Value: encode(&w.waiter).Body}}
	if root.Looks {
		root.Behind = true
		l.outcome.Root = new(encode(root))
		return nil
	}

	waiters, err := l.waiters()
	if err != nil {
		return err
	}
	waiters[w.Key] = w.waiter
	l.beginRound(pollerRoot{Workflow: w.Workflow, Due: root.Due, Looks: state.Exists}, waiters)
	return nil
}

// settle replies to the children whose starts have ended, and begins the next round.
func (l poller) settle() error {
	root, err := rootOf[pollerRoot](l.turn)
	if err != nil {
		return err
	}
	waiters, err := l.waiters()
	if err != nil {
		return err
	}

	// Only an operator ends a round with an error. The children still wait, so another round follows.
	var report crossing.Report
	if m := l.turn.Message; m.Err == nil {
		if report, err = decode[crossing.Report](m.Payload.Body); err != nil {
			return err
		}
	}

	o := l.outcome
	for _, end := range report.Starts {
		if w, waits := waiters[end.Key]; waits {
			o.Replies = append(o.Replies, msg.LateReply{To: w.ReplyTo.replyTo(), Payload: encode(&end)})
			o.Changes = append(o.Changes, msg.Change{Kind: msg.ChangeRemove, Field: pollerField, Key: end.Key})
			delete(waiters, end.Key)
		}
	}

	if len(waiters) == 0 {
		o.Changes = nil
		o.Delete = true
		l.stopRound()
		return nil
	}
	l.beginRound(pollerRoot{Workflow: root.Workflow, Due: root.Due, Looks: root.Behind}, waiters)
	return nil
}

// beginRound replaces the present round, whose time the root still has.
func (l poller) beginRound(root pollerRoot, waiters map[string]waiter) {
	if now := l.turn.Now; root.Due <= now {
		root.Due = max(now, root.Due.Add(time.Duration(len(waiters))*pausePerWait))
	}

	next := round{Workflow: root.Workflow, Looks: root.Looks}
	for _, key := range slices.Sorted(maps.Keys(waiters)) {
		next.Starts = append(next.Starts, crossing.Start{ID: waiters[key].ID, Key: key})
	}

	l.stopRound()
	l.outcome.Root = new(encode(root))
	l.outcome.Tasks = []msg.Task{{
		Activity: l.to.activity(verbAwait), Handler: handlerReported, Input: encode(&next),
		Due: root.Due, Retry: msg.Retry{Max: roundPauseMax},
	}}
}

// stopRound ends the activity of the poller. Even a turn with an outcome needs that, because the outcome may be
// that of a round which was stopped too late.
func (l poller) stopRound() { l.outcome.Stop = []msg.StepNumber{1} }

// waiters returns the stored waiters by the keys of their starts.
func (l poller) waiters() (all map[string]waiter, err error) {
	all = map[string]waiter{}
	if fields := l.turn.State.Fields; fields != nil {
		fields.Entries(pollerField, func(key string, body []byte) bool {
			all[key], err = decode[waiter](body)
			return err == nil
		})
	}
	return all, err
}

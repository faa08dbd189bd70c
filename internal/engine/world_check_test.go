package engine

import (
	"encoding/json"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// check checks the invariants of a partition that hold after every step.
func (w *world) check(p *Partition) {
	w.trace.Write([]byte{byte(p.config.Partition), byte(len(w.network)), byte(len(w.runs))})
	if !w.options.mutation.planted {
		p.verify()
	}
	w.stats.blocked += len(p.channels.Blocked)
	for n := range p.channels.Inlets {
		w.stats.early += len(p.channels.Inlets[n].Early)
	}
	for other := range w.partitions {
		w.checkChannel(p, w.partitions[other])
		w.checkChannel(w.partitions[other], p)
	}
}

func (w *world) checkAll() {
	for _, p := range w.partitions {
		w.check(p)
	}
}

// checkChannel checks I1 and I2: each message is in its sender's outbox until the receiver
// has consumed or accepted it, and the receiver has consumed only messages that were sent.
func (w *world) checkChannel(from, to *Partition) {
	box := &from.channels.Outboxes[to.config.Partition]
	c := &to.channels.Consumed[from.config.Partition]
	if c.High > box.Next {
		w.violate("message %d from %d to %d is consumed, %d were sent", c.High, from.config.Partition, to.config.Partition, box.Next)
	}
	for n := box.Base + 1; n <= box.Next; n++ {
		place := int(n - box.Base - 1)
		if stored := place < box.Messages.Len() && *box.Messages.At(place) != nil; !stored && !c.Has(n) {
			w.violate("message %d from %d to %d is neither in the outbox nor consumed", n, from.config.Partition, to.config.Partition)
		}
	}
	if !c.Has(box.Base) {
		w.violate("the outbox from %d to %d begins after message %d, which is not consumed", from.config.Partition, to.config.Partition, box.Base)
	}
}

// finish checks the state after all work has ended. Every answered request is done
// completely and once, every refused one is not done, and every other one is done completely
// or not at all. The balances add up to zero.
func (w *world) finish() {
	done, balance := w.done()
	if balance != 0 && len(w.cut) == 0 {
		w.violate("the balances add up to %d, want 0", balance)
	}
	for _, a := range w.exchanges {
		tokens := a.plan.tokens(a.planned())
		if a.request.Operation == msg.OperationDelete || a.plan.isCut(w) {
			continue
		}
		found := 0
		for _, token := range tokens {
			if done[token] {
				found++
			}
		}
		switch {
		case a.reply != nil && !a.givenUp && found != len(tokens):
			w.violate("%s %s has an answer, but %d of its %d plans are done: %v", a.request.Target, a.plan.Token, found, len(tokens), tokens)
		case a.notDone && found != 0:
			w.violate("%s %s was refused, but %d of its plans are done", a.request.Target, a.plan.Token, found)
		case found != 0 && found != len(tokens):
			w.violate("%s %s is half done: %d of %d plans", a.request.Target, a.plan.Token, found, len(tokens))
		}
	}
	w.finishDeadLetters(done)
	w.checkTransfers(done)
	w.finishPartitions()
	w.replay()
}

// done returns the tokens that entities remember, and the sum of their balances.
func (w *world) done() (done map[string]bool, balance int) {
	done = map[string]bool{}
	for _, p := range w.partitions {
		p.allInstances(func(i *instance) bool {
			if !strict(i.ref.Kind) || !i.exists {
				return true
			}
			balance += balanceOf(w, i)
			if fields := i.snapshot().Fields; fields != nil {
				fields.Entries("tokens", func(token string, _ []byte) bool {
					done[token] = true
					return true
				})
			}
			return true
		})
	}
	return done, balance
}

// isRefused reports whether a handler has returned an error for a dead letter, and would do so again.
func isRefused(d *msg.DeadLetter) bool { return strings.HasPrefix(d.Reason, "refused: ") }

// finishDeadLetters checks that each rejected or refused message is a dead letter, once.
func (w *world) finishDeadLetters(done map[string]bool) {
	if w.options.operator {
		return
	}
	letters := map[string]int{}
	for _, p := range w.partitions {
		p.deadLetters.Scan(func(_ string, d *msg.DeadLetter) bool {
			var bounced plan
			if err := json.Unmarshal(d.Message.Payload.Body, &bounced); err != nil || !bounced.undone() && !isRefused(d) {
				w.violate("%s %s is a dead letter, but no handler rejected it: %s", d.Message.Target, d.Message.Payload.Body, d.Reason)
			}
			letters[bounced.Token]++
			return true
		})
	}
	for token, count := range letters {
		if count > 1 {
			w.violate("%s became %d dead letters", token, count)
		}
	}
	for _, a := range w.exchanges {
		tokens := a.plan.tokens(a.request.Target.Kind)
		if len(tokens) == 0 || !done[tokens[0]] {
			continue
		}
		for _, token := range a.plan.bounced(a.request.Target.Kind, a.request.Operation == msg.OperationCall, a.request.Operation == msg.OperationCall) {
			if letters[token] == 0 {
				w.violate("%s was rejected and is no dead letter", token)
			}
		}
	}
}

// finishPartitions checks that partitions hold no unfinished work.
func (w *world) finishPartitions() {
	for n, p := range w.partitions {
		s := p.Stats()
		p.allInstances(func(i *instance) bool {
			if i.workflow() != nil {
				w.stats.workflows++
			}
			return true
		})
		if s.Queued != 0 || s.Running != 0 || s.OutboxBytes != 0 || s.OutboxMessages != 0 || s.Parked != 0 || s.Aside != 0 || s.Workflows != 0 || s.Tasks != 0 ||
			s.Locked+s.LockRequests+s.Prepared != 0 {
			w.violate("all work has ended, but partition %d has %+v", n, s)
		}
		if callers(p) != 0 || p.answers.Pending.Len != 0 || p.attempts.Len() > w.stats.crashes*100 {
			w.violate("all work has ended, but partition %d has %d requests and waiters, %d pending answers, %d counts of attempts",
				n, callers(p), p.answers.Pending.Len, p.attempts.Len())
		}
	}
}

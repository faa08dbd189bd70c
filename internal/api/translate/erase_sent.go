package translate

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// sendersMax bounds the senders that a search names, to 80 KB in each request. With more, it asks for those of all.
const sendersMax = 4096

// sentSearch names the instances that hold messages of erased runs
// (docs/design/encryption-and-erasure.md#copies-in-sources-schedules-and-messages). It searches all partitions in the order
// in which a message passes their parts, so one that moves meanwhile is found at its next place.
type sentSearch struct {
	e     *Eraser
	runs  map[msg.Starter]msg.Ref
	asked []msg.Starter

	mutex      sync.Mutex
	partitions int
	underWay   []msg.Sent // in outboxes
}

// leaveSent names the waiting messages and the dead letters that the runs among some instances have sent.
func (e *Eraser) leaveSent(ctx context.Context, list []*erased) {
	s := &sentSearch{e: e, runs: map[msg.Starter]msg.Ref{}}
	kinds := e.Door.Describe().Kinds
	for _, x := range list {
		if *x.err == nil && mayBeWorkflow(kinds, x.Ref.Kind) {
			s.runs[msg.StarterOf(x.Ref)] = x.Ref
		}
	}
	if len(s.runs) == 0 {
		return
	}
	if len(s.runs) <= sendersMax {
		s.asked = slices.Sorted(maps.Keys(s.runs))
	}

	// A message moves from an outbox to its receiver, so the search follows that order. The
	// first answer brings the number of partitions.
	for next := 0; next == 0 || next < s.partitions; {
		first, count := next, max(s.partitions-next, 1)
		e.each(count, func(n int) { s.searchOutboxes(ctx, msg.Partition(first+n)) })
		next += count
	}
	e.each(s.partitions, func(n int) { s.searchReceiver(ctx, msg.Partition(n)) })

	if len(e.Left) >= msg.DoubtsMax {
		e.Left = append(e.Left, leftAnywhere(answer.LeftWaiting, "the list is full, so more may be left: look with holdfast waiting and holdfast dead-letters"))
	}
}

// mayBeWorkflow reports whether a kind is a workflow, or has no code that could tell.
func mayBeWorkflow(kinds []msg.Kind, name string) bool {
	isEntity := slices.ContainsFunc(kinds, func(k msg.Kind) bool { return k.Name == name && k.Form != msg.FormWorkflow })
	return !isEntity && msg.HiddenKindOf(name) == nil
}

func (s *sentSearch) searchOutboxes(ctx context.Context, at msg.Partition) {
	s.eachPage(ctx, at, msg.HoldingOutboxes, func(page *msg.SentPage) {
		s.mutex.Lock()
		defer s.mutex.Unlock()
		s.partitions = page.Partitions
		s.underWay = append(s.underWay, page.Messages...)
	})
}

const orEraseKey = ", or erase this key"

// searchReceiver searches one partition. An outbox also has messages that have taken effect, so the receiver decides.
func (s *sentSearch) searchReceiver(ctx context.Context, at msg.Partition) {
	s.eachPage(ctx, at, msg.HoldingInboxes, func(page *msg.SentPage) {
		for _, sent := range s.underWay {
			if id := sent.ID; id.Destination == at && int(id.Source) < len(page.Arrived) && id.Number > page.Arrived[id.Source] {
				page.Messages = append(page.Messages, sent)
			}
		}
		s.leave(page.Messages, answer.LeftWaiting, "an input from the erased %s has not taken effect yet: "+
			"end it with holdfast waiting end and discard its dead letter"+orEraseKey)
	})
	s.eachPage(ctx, at, msg.HoldingLetters, func(page *msg.SentPage) {
		s.leave(page.Messages, answer.LeftDeadLetter, "a message from the erased %s is a dead letter: find it with holdfast dead-letters, and discard it")
	})
}

func (s *sentSearch) leave(found []msg.Sent, leftType, remedyFormat string) {
	for _, sent := range found {
		if run, isErased := s.runs[sent.Sender]; isErased {
			kind := strings.TrimPrefix(sent.Target.Kind, `\`)
			remedy := fmt.Sprintf(remedyFormat, run)
			if k := kindNamed(s.e.Door.Describe().Kinds, kind); k != nil && k.Remote != nil { // A remote outbox cannot be erased.
				remedy = strings.TrimSuffix(remedy, orEraseKey)
			}
			s.e.leave(answer.Left{Type: leftType, Kind: kind, Key: sent.Target.Key, Remedy: remedy})
		}
	}
}

// eachPage yields the slices of one part of a partition. A search that fails is named as left.
func (s *sentSearch) eachPage(ctx context.Context, at msg.Partition, in msg.Holding, yield func(*msg.SentPage)) {
	q := msg.SentSearch{In: in, Senders: s.asked}
	for more := true; more; { // each slice begins at a later place
		var page msg.SentPage
		if reply := s.e.ask(ctx, q.Request(at)); reply.Err != nil || json.Unmarshal(reply.Payload.Body, &page) != nil {
			s.e.leave(leftAnywhere(answer.LeftWaiting, "the search for messages of erased runs has not ended: erase their ids again, or look with holdfast waiting"))
			return
		}
		yield(&page)
		q.From, q.Letter = page.Next, page.NextLetter
		more = q.From.Kind != "" || len(q.Letter) > 0
	}
}

func leftAnywhere(leftType, remedy string) answer.Left {
	return answer.Left{Type: leftType, Kind: "*", Key: "*", Remedy: remedy}
}

package ingress_test

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

var basket = msg.Ref{Kind: "basket", Key: "alice"}

func basketRule() msg.Reply {
	return msg.Reply{Findings: &msg.Findings{Rules: []msg.KindRule{{Kind: "basket", Affinity: "customer"}}}}
}

// TestRetiredKindIsFoundWhileOtherPartitionsAreSilent also checks that one search is enough.
func TestRetiredKindIsFoundWhileOtherPartitionsAreSilent(t *testing.T) {
	p := &partitions{answer: func(p msg.Partition, c msg.Command) (msg.Reply, bool) {
		return basketRule(), p == 2 || c.Request.Operation == msg.OperationDelete
	}}
	i := openIngress(p)
	for range 2 {
		if err := i.Do(t.Context(), &msg.Request{Operation: msg.OperationDelete, Target: basket}).Err; err != nil {
			t.Fatal(err)
		}
	}
	want := msg.PartitionOf(basket, "customer", partitionCount)
	if told := p.beyondSearches(); len(told) != 2 || told[0].partition != want || len(p.commands()) != partitionCount+2 {
		t.Errorf("got %+v, want one search and two deletes in partition %d", p.commands(), want)
	}
}

func TestKindIsNotCalledUnknownWhileAPartitionFails(t *testing.T) {
	unwell := msg.Errorf(msg.CodeUnavailable, "partition 1 is unavailable")
	p := &partitions{answer: func(p msg.Partition, _ msg.Command) (msg.Reply, bool) {
		return msg.Reply{Err: map[msg.Partition]*msg.Error{1: unwell}[p]}, true
	}}
	if err := openIngress(p).Do(t.Context(), &msg.Request{Operation: msg.OperationDelete, Target: basket}).Err; err != unwell {
		t.Errorf("got %v, want %v", err, unwell)
	}
}

func TestHiddenKindIsNeverSearched(t *testing.T) {
	p := now(basketRule())
	err := openIngress(p).Do(t.Context(), &msg.Request{Operation: msg.OperationDelete, Target: msg.Ref{Kind: `\queue`, Key: "q"}}).Err
	if err == nil || err.Code != msg.CodeNotFound || len(p.commands()) > 0 {
		t.Errorf("got %v and %+v, want not_found and no command", err, p.commands())
	}
}

func TestRequestThatIsAbandonedDuringASearchLeavesNoWaiter(t *testing.T) {
	p := never()
	openIngress(p).Send(&msg.Request{Operation: msg.OperationWatch, Target: basket, Wait: true}, nil)()
	p.commands()[0].Waiter.Answer(basketRule())
	if told := p.beyondSearches(); len(told) != 2 || told[1].Kind != msg.CommandLeave || told[1].Request.Invocation != told[0].Request.Invocation {
		t.Errorf("got %+v, want the request and its CommandLeave", told)
	}
}

func TestOwnerWithoutAKindTakesOnlyTheDeleteOfANodeThatLacksItToo(t *testing.T) {
	i, request := openIngress(now(basketRule())), &msg.Request{Operation: msg.OperationDelete, Target: basket}
	if err := i.AdmitForwarded(request); err == nil || err.Code != msg.CodeUnavailable {
		t.Errorf("got %v for the delete of a newer program, want unavailable", err)
	}
	i.Do(t.Context(), request)
	if err := i.AdmitForwarded(request); err != nil {
		t.Errorf("got %v for the delete of a retired kind", err)
	}
}

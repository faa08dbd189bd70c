package viewsink

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/broker"
	"github.com/holdfast-io/holdfast/internal/program/broker/brokertest"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

func TestFormerOwnerWritesNoRowBehindThoseOfThePresentOne(t *testing.T) {
	for name, c := range map[string]struct {
		incarnation int64 // of the present owner
		moved       error
	}{"a later incarnation": {2, nil}, "a later set": {1, errors.New("the feed has changed")}} {
		var b brokertest.Memory
		_, _ = b.CreateTopic(t.Context(), "t", 1, 1) // never fails
		former := &brokerTopic{Claim: Claim{"s", "v", 1}, conn: &b, name: "t", fenced: true, confirm: func(context.Context) error { return nil }}
		present := *former
		present.Incarnation = c.incarnation
		write := func(to *brokerTopic) bool { return to.write(t.Context(), make([]broker.Record, 1)) == nil }
		got := []bool{write(former), write(&present)}
		former.confirm = func(context.Context) error { return c.moved }
		got = append(got, write(former), write(former), write(&present), write(&present)) // the second of each has a new writer
		if want := []bool{true, true, false, false, false, true}; !slices.Equal(got, want) || len(b.Records("t")) != 3 {
			t.Errorf("%s: got the successes %v and %d records, want %v and 3", name, got, len(b.Records("t")), want)
		}
	}
}

func TestSinksWithOneNameAndTwoTopicsDoNotFenceEachOther(t *testing.T) {
	var b brokertest.Memory
	for n, name := range []string{"later", "earlier"} {
		_, _ = b.CreateTopic(t.Context(), name, 1, 1) // never fails
		to := &brokerTopic{Claim: Claim{"s", "v", int64(2 - n)}, conn: &b, name: name, fenced: true, confirm: new(flow).confirm}
		if err := to.write(t.Context(), make([]broker.Record, 1)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestOnlyACopyGivesUpTransactionsAndOnlyIfTheBrokerLacksTheirLog(t *testing.T) {
	for name, c := range map[string]struct {
		err            error
		isNew, givesUp bool
	}{
		"no transaction log":   {broker.ErrNoTransactionLog, true, true},
		"it has worked before": {broker.ErrNoTransactionLog, false, false},
		"the broker is away":   {errors.New("no answer"), true, false},
	} {
		b := &brokertest.Memory{Fail: func(context.Context, string) error { return c.err }}
		to := &brokerTopic{conn: b, fenced: true, isNew: c.isNew, confirm: new(flow).confirm}
		if err := to.open(t.Context()); errors.Is(err, broker.ErrNoTransactions) != c.givesUp {
			t.Errorf("%s: got %v, want to give up: %t", name, err, c.givesUp)
		}
	}
}

func TestSinkOfAnEarlierReleaseIsFencedOnlyAfterASeek(t *testing.T) {
	sink := &turn{Turn: &msg.Turn{Message: new(msg.Message)}, outcome: new(msg.Outcome)}
	if err := json.Unmarshal([]byte(`{"to":"main/t","incarnation":1,"phase":"follow"}`), &sink.state); err != nil {
		t.Fatal(err)
	}
	r := &topic.SinkRequest{Oldest: true}
	r.Output.To = sink.To
	sink.set(r)
	sink.renew(2)
	before := sink.Fenced
	sink.seek(r)
	if before || !sink.Fenced {
		t.Errorf("got fencing %t before the seek and %t after it, want false and true", before, sink.Fenced)
	}
}

func TestSinkOfAnEarlierReleaseWarnsThatItIsNotFenced(t *testing.T) {
	sink := &turn{state: state{To: "main/t", Phase: phaseFollow}, outcome: new(msg.Outcome)}
	p := New(Config{Brokers: map[string]broker.Conn{"main": new(brokertest.Memory)}})
	ended := p.Perform(t.Context(), &msg.TaskRun{Task: msg.Task{Input: msg.Payload{Body: jsonOf(&sink.state)}}}, nil)
	sink.Turn = &msg.Turn{Message: &msg.Message{Payload: ended.Output}}
	if err := sink.handleEnded(); err != nil || len(sink.outcome.Unheard) != 1 || !sink.Warned || sink.Problem != "" || sink.Phase != phaseFollow {
		t.Errorf("got %+v, the log %+v and %v, want one warning and no problem", sink.state, sink.outcome.Unheard, err)
	}
}

package engine

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// full returns a rig that holds durable state of every sort.
func full(t *testing.T) *rig {
	r := newRig(t, 1, Limits{AttemptsMax: 2}, thing("set", "remind", "slow", "panic", "go", "add")).withCheckpoints()
	r.program["set"], r.program["slow"], r.program["add"] = fields, add, add
	r.program["remind"] = func(turn *msg.Turn) *msg.Outcome {
		return &msg.Outcome{Remind: []msg.Reminder{{Name: "n", Handler: "add", Due: turn.Now + msg.Time(time.Hour), Schedule: msg.Schedule{Cron: "* * * * *"}}}}
	}
	r.program["panic"] = panicking
	r.program["go"] = sendTo("slow", "x", "y")
	r.holding["slow"] = true
	p := r.partitions[0]
	r.out.Reset()
	rules, _ := p.CheckKinds(r.config.Kinds)
	p.AddKinds(r.now, rules, &r.out)
	r.dispatch(p)
	for n := range 30 {
		key := ref(fmt.Sprint(n))
		want(t, r.call(msg.Request{Target: key, Handler: "set", Payload: body(fmt.Sprintf("m=a:%d m=b:%d l+x l+y%d", n, n, n)), Identity: session(byte(n+1), 1)}), "")
		want(t, r.call(msg.Request{Target: key, Handler: "remind"}), "")
		want(t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: key, Handler: "slow", Identity: msg.Identity{IdempotencyKey: fmt.Sprint(n)}}), "")
		if n%3 == 0 {
			want(t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref(fmt.Sprint("p", n)), Handler: "panic"}), "")
			r.mustCall(fmt.Sprint("s", n), "go")
		}
	}
	r.advance(time.Second)
	r.request(msg.Request{Target: ref("killer"), Handler: "slow"})
	r.restart([]msg.Fingerprint{r.runs[len(r.runs)-1].turn.Fingerprint()})
	if p = r.partitions[0]; p.deadLetters.Len() != 10 || p.attempts.Len() == 0 || p.channels.Bytes+p.inboxes.bytes == 0 || p.answers.Pending.Len != 30 {
		t.Fatalf("got %d dead letters, %d counts of attempts, %d bytes in inboxes and %d pending answers, want 10, some, some and 30", p.deadLetters.Len(), p.attempts.Len(), p.inboxes.bytes, p.answers.Pending.Len)
	}
	return r
}

func TestSlicesOfACheckpointAreSmallAndComplete(t *testing.T) {
	r := full(t)
	p := r.partitions[0]
	for n := range 3000 { // much in one instance
		p.instances.byRef[ref("1")].mapField("m").Entries.Set(fmt.Sprint("k", n), make([]byte, 20))
		p.instances.byRef[ref("2")].listField("l").Items = append(p.instances.byRef[ref("2")].listField("l").Items, make([]byte, 20))
	}
	p.instances.byRef[ref("1")].view, p.instances.byRef[ref("2")].view = nil, nil
	for range 500 {
		want(t, r.call(msg.Request{Operation: msg.OperationSubmit, Target: ref("3"), Handler: "slow", Payload: msg.Payload{Body: make([]byte, 50)}}), "")
	}
	state := p.Dump()
	for _, budget := range []int{1, 100, 1000, 1 << 20} {
		p.BeginCheckpoint()
		loaded := New(p.config)
		for done := false; !done; {
			var slice []byte
			if slice, done = p.Slice(nil, budget); len(slice) > budget+2000 {
				t.Fatalf("got a slice of %d bytes, want about %d", len(slice), budget)
			}
			if err := loaded.Load(slice); err != nil {
				t.Fatal(err)
			}
		}
		endReplay(loaded)
		if text := difference(loaded.Dump(), state); text != "" {
			t.Fatalf("budget %d: %s", budget, text)
		}
		if loaded.Stats().Entities != p.Stats().Entities || loaded.inboxes.bytes != p.inboxes.bytes || loaded.deadLetters.Bytes != p.deadLetters.Bytes || loaded.channels.Bytes != p.channels.Bytes {
			t.Fatalf("got counters %+v, want %+v", loaded.Stats(), p.Stats())
		}
	}
}

// The first slice is taken after another record.
func TestCheckpointHasTheIndexOfItsStart(t *testing.T) {
	r := full(t)
	p := r.partitions[0]
	start := p.BeginCheckpoint()
	r.mustCall("later", "add")
	slice, _ := p.Slice(nil, 1<<20)
	loaded := New(p.config)
	if err := loaded.Load(slice); err != nil || loaded.Index() != start || p.Index() == start {
		t.Fatalf("got index %d, %v, want the start %d and not the end %d", loaded.Index(), err, start, p.Index())
	}
	r.replay(loaded)
	if text := difference(loaded.Dump(), p.Dump()); text != "" {
		t.Fatal(text)
	}
}

// Random bytes may load or fail, but never panic: the host checks their integrity.
func TestLoadRefusesACheckpointOfAnotherPartition(t *testing.T) {
	r := full(t)
	p := r.partitions[0]
	p.BeginCheckpoint()
	slice, _ := p.Slice(nil, 1<<20)
	for name, c := range map[string]Config{
		"another partition":            {Partition: 1, Partitions: 2},
		"another number of partitions": {Partition: 0, Partitions: 3},
		"fewer partitions":             {Partition: 0, Partitions: 2},
	} {
		if err := New(c).Load(slice); err == nil {
			t.Errorf("%s loaded the checkpoint, want an error", name)
		}
	}
	random := rand.New(rand.NewPCG(3, 4))
	for range fulltest.Count(200, 3000) {
		bad := slices.Clone(slice)
		for range 1 + random.IntN(3) {
			bad[random.IntN(len(bad))] ^= 1 << random.IntN(8)
		}
		_ = New(p.config).Load(bad[:random.IntN(len(bad)+1)])
	}
}

func TestApplyRefusesImpossibleRecords(t *testing.T) {
	for name, r := range map[string]msg.Record{
		"another partition":                            {Partition: 1, Index: 1},
		"a gap":                                        {Index: 2},
		"an earlier record":                            {Index: 0},
		"an unknown channel":                           {Index: 1, Consumed: []msg.MessageID{{Source: 5, Number: 1}}},
		"a message to another partition":               {Index: 1, Consumed: []msg.MessageID{{Destination: 1, Number: 1}}},
		"a message far ahead":                          {Index: 1, Consumed: []msg.MessageID{{Number: 5000}}},
		"an unknown destination":                       {Index: 1, Outbox: []*msg.Message{{ID: msg.MessageID{Destination: 9, Number: 1}}}},
		"a message without number":                     {Index: 1, Outbox: []*msg.Message{{}}},
		"a number far ahead":                           {Index: 1, Outbox: []*msg.Message{{ID: msg.MessageID{Number: 1 << 40}}}},
		"an acknowledgement from an unknown partition": {Index: 1, Acked: []msg.MessageID{{Destination: 9}}},
		"a change of unknown kind":                     {Index: 1, Instance: ref("a"), Changes: []msg.Change{{Kind: 99}}},
		"a change of kind 0":                           {Index: 1, Instance: ref("a"), Changes: []msg.Change{{}}},
	} {
		p := New(Config{Partitions: 2, Kinds: []msg.Kind{thing("add")}})
		if err := p.Apply(&r); err == nil {
			t.Errorf("%s: got no error, want one", name)
		}
	}
}

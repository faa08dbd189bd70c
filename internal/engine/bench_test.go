package engine

import (
	"fmt"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

// bench is a partition with things that needs no log and no executors, so that benchmarks measure
// the engine alone.
type bench struct {
	p       *Partition
	now     msg.Time
	out     Output
	request msg.Request
	outcome msg.Outcome
	roots   [16]msg.Payload
	refs    []msg.Ref
	waiter  *caller
	records []*msg.Record // if keep is set
	keep    bool
}

func newBench(things int) *bench {
	e := &bench{now: startTime, waiter: &caller{}}
	e.p = New(Config{Partitions: 1, Kinds: []msg.Kind{thing("add", "get")}})
	e.p.Recover(e.now, 1, nil, &e.out)
	for n := range e.roots {
		e.roots[n] = msg.Payload{Body: fmt.Appendf(nil, `{"Balance":%d,"Owner":"the name of a person","Limit":1000000,"Open":true}`, 1000+n)}
	}
	for n := range things {
		e.refs = append(e.refs, ref(fmt.Sprint("thing", n)))
	}
	return e
}

func (e *bench) step(c *msg.Command) {
	c.Now = e.now
	e.out.Reset()
	e.p.Step(c, &e.out)
	for n := 0; e.keep && n < len(e.out.Records); n++ {
		r, err := msg.DecodeRecord(msg.AppendRecord(nil, e.out.Records[n]))
		if err != nil {
			panic(err)
		}
		e.records = append(e.records, r)
	}
}

// update makes a request from one of 64 sessions, and ends its run.
func (e *bench) update(n int) {
	e.now += 1000
	e.request = msg.Request{Target: e.refs[n%len(e.refs)], Handler: "add", Identity: session(byte(n%64+1), uint64(n/64+1)),
		Invocation: msg.NewInvocationID(0, 1<<16, uint64(n+1))}
	e.step(&msg.Command{Kind: msg.CommandRequest, Request: &e.request, Waiter: e.waiter})
	e.outcome = msg.Outcome{Run: e.out.Effects[0].Turn.Run, Root: &e.roots[(n+n/len(e.refs))%len(e.roots)], Version: 1, Output: e.roots[0]}
	e.step(&msg.Command{Kind: msg.CommandOutcome, Outcome: &e.outcome})
}

// BenchmarkUpdate measures an update, with the answer that the engine keeps for its session.
func BenchmarkUpdate(b *testing.B) {
	for _, things := range []int{1, 100_000} {
		b.Run(fmt.Sprint("things=", things), func(b *testing.B) {
			e := newBench(things)
			for n := range things {
				e.update(n)
			}
			b.ReportAllocs()
			for n := things; b.Loop(); n++ {
				e.update(n)
			}
		})
	}
}

// BenchmarkRead measures a read.
func BenchmarkRead(b *testing.B) {
	for _, things := range []int{100, 100_000} {
		b.Run(fmt.Sprint("things=", things), func(b *testing.B) {
			e := newBench(things)
			for n := range things {
				e.update(n)
			}
			b.ReportAllocs()
			for n := 0; b.Loop(); n++ {
				e.request = msg.Request{Target: e.refs[n%things], Handler: "get", Invocation: msg.NewInvocationID(0, 1<<16, uint64(n+1))}
				e.step(&msg.Command{Kind: msg.CommandRequest, Request: &e.request, Waiter: e.waiter})
				e.outcome = msg.Outcome{Run: e.out.Effects[0].Turn.Run, Output: e.roots[0]}
				e.step(&msg.Command{Kind: msg.CommandOutcome, Outcome: &e.outcome})
			}
		})
	}
}

// BenchmarkSend measures a message between partitions, from the send to the acknowledgement, in
// both engines together.
func BenchmarkSend(b *testing.B) {
	f := newFlood(4, 400)
	b.ReportAllocs()
	total := 0
	for b.Loop() {
		total += 20
		f.run(total)
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(f.messages), "ns/message")
}

// BenchmarkApply measures the recovery of a decoded record.
func BenchmarkApply(b *testing.B) {
	const things = 10_000
	e := newBench(things)
	e.keep = true
	for n := range 20 * things {
		e.update(n)
	}
	b.ReportAllocs()
	n, p := 0, New(e.p.config)
	for b.Loop() {
		if n == len(e.records) {
			n, p = 0, New(e.p.config)
		}
		if err := p.Apply(e.records[n]); err != nil {
			b.Fatal(err)
		}
		n++
	}
}

package engine

import (
	"errors"
	"fmt"
	"math"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/engine/stats"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// disk is the store and the budget of a partition of a rig. All that it has written outlives a restart.
type disk struct {
	rows.Memory
	keep    int              // bytes in memory
	late    func(*Load) bool // the load reads at once, and its result waits; may be nil
	broken  bool             // loads fail
	stuck   bool             // the batch is not written
	loads   []*Load          // that have read
	batch   *Batch
	owner   *Partition
	blocked []string // the stacks of the reads within steps
	read    int      // rows
	written int      // changes
}

func (d *disk) Use(int) int { return d.keep }

func (d *disk) Get(key string) ([]byte, bool, error) {
	if d.read++; d.owner != nil && d.owner.out != nil {
		d.blocked = append(d.blocked, string(debug.Stack()))
	}
	return d.Memory.Get(key)
}

func (d *disk) Scan(from, before string, yield func(key, value []byte) bool) error {
	return d.Memory.Scan(from, before, func(key, value []byte) bool { d.read++; return yield(key, value) })
}

// take begins the work of a step.
func (d *disk) take(out *Output) {
	for _, l := range out.Loads {
		if d.loads = append(d.loads, l); d.broken {
			l.Fail(errors.New("the disk is broken"))
		} else {
			l.Run()
		}
	}
	if out.Batch != nil {
		d.batch = out.Batch
	}
}

// count returns the number of rows in a table of partition 0.
func (d *disk) count(table byte) (n int) {
	prefix := rows.Keys(0).Table(table)
	d.Memory.Scan(prefix, rows.End(prefix), func(_, _ []byte) bool { n++; return true })
	return n
}

// withRoom gives the partitions of a rig memory for all their rows.
func (r *rig) withRoom() *rig {
	for _, d := range r.disks {
		d.keep = math.MaxInt
	}
	return r
}

// open returns a partition that is empty, or has the rows of its disk.
func (r *rig) open(c Config) *Partition {
	r.t.Helper()
	if r.disks == nil {
		return New(c)
	}
	d := r.disks[c.Partition]
	d.loads, d.batch, c.Rows.Source, c.Rows.Budget = nil, nil, d, d
	d.owner = New(c)
	if err := d.owner.Open(); err != nil {
		r.t.Fatal(err)
	}
	return d.owner
}

// serve gives a partition the results of its disk, except for those that the test holds back.
func (r *rig) serve(p *Partition) {
	if r.disks == nil {
		return
	}
	d := r.disks[p.config.Partition]
	d.loads = slices.DeleteFunc(d.loads, func(l *Load) bool {
		late := d.late != nil && d.late(l)
		if !late {
			p.Loaded(l)
		}
		return !late
	})
	if d.batch != nil && !d.stuck && len(r.log) <= r.durableMax {
		d.batch.Write(d, func(changes []rows.Change) error { d.written += len(changes); return d.Write(changes) })
		d.batch = nil
		p.Written()
	}
}

// awaitLoads lets a partition execute the commands that wait for rows. It carries out none of their effects.
func (r *rig) awaitLoads(p *Partition) {
	for r.serve(p); p.IsLoading(); r.serve(p) {
		r.stepOnly(p.config.Partition, msg.Command{Kind: msg.CommandTick})
	}
}

// settle ends the loads and ticks that follow a command before the next one begins. Each command gets an instant
// of its own, and so do the timers that it sets.
func (r *rig) settle(to msg.Partition, after msg.CommandKind) {
	p := r.partitions[to]
	r.eager = false
	for r.serve(p); p.NextDue() > 0 && p.NextDue() <= r.now || p.IsLoading() || p.cache != nil && p.cache.flying != nil; r.serve(p) {
		r.stepOnly(to, msg.Command{Kind: msg.CommandTick})
	}
	if r.eager = true; after != msg.CommandTick {
		r.now++
	}
}

// saveAll writes a batch of each partition, and lets all leave that can.
func (r *rig) saveAll() {
	for _, p := range r.partitions {
		p.RequestBatch(false)
	}
	r.drain()
}

func (r *rig) stats() (sum stats.Partition) {
	for _, p := range r.partitions {
		sum = sum.Add(p.Stats())
	}
	return sum
}

// replayed returns a partition that has folded the whole log without rows.
func (r *rig) replayed(c Config) *Partition {
	r.t.Helper()
	c.Rows = Rows{}
	p := New(c)
	r.replay(p)
	return p
}

// reopened returns a partition that is built from a copy of the rows, and the later records.
func (r *rig) reopened(c Config) *Partition {
	r.t.Helper()
	c.Rows.Source = r.disks[c.Partition].Copy()
	p := New(c)
	if err := p.Open(); err != nil {
		r.t.Fatal(err)
	}
	r.replay(p)
	return p
}

// sameAsLog compares each partition with one that has folded its log without rows.
func (r *rig) sameAsLog() {
	r.t.Helper()
	for n, p := range r.partitions {
		if text := difference(p.Dump(), r.replayed(p.config).Dump()); text != "" {
			r.t.Fatalf("partition %d and its log: %s", n, text)
		}
	}
}

// newRowsRig returns one partition with rows. The handler "do" counts, and has the effects that the test sets.
func newRowsRig(t *testing.T, limits Limits) (*rig, *disk) {
	r := newRig(t, 1, limits, thing("add", "get", "do"), flow)
	r.program["add"], r.program["get"], r.program[msg.HandlerRun] = add, get, interpret
	return r, r.disks[0]
}

// apply runs a turn with the effects of an outcome.
func (r *rig) apply(key string, o msg.Outcome) {
	r.program["do"] = func(t *msg.Turn) *msg.Outcome { o.Root, o.Version = add(t).Root, 1; return &o }
	r.mustCall(key, "do")
}

func (r *rig) ask(key, handler string) *caller {
	return r.request(msg.Request{Target: ref(key), Handler: handler})
}

func (r *rig) askOnce(key, idempotencyKey string) *caller {
	return r.request(msg.Request{Target: ref(key), Handler: "add", Identity: msg.Identity{IdempotencyKey: idempotencyKey}})
}

// String returns the results or error codes that a caller has got.
func (a *caller) String() string {
	var list []string
	for _, reply := range a.replies {
		if reply.Err != nil {
			list = append(list, reply.Err.Code)
		} else {
			list = append(list, string(reply.Payload.Body)+strings.Join(reply.Keys, ","))
		}
	}
	return fmt.Sprint(list)
}

// listAll returns the keys of a kind in a partition. It calls between after each page.
func (r *rig) listAll(p msg.Partition, kind string, limit int, between func()) (keys []string) {
	for after, more := "", true; more; between() {
		a := &caller{}
		r.step(p, msg.Command{Kind: msg.CommandRequest, Waiter: a,
			Request: &msg.Request{Operation: msg.OperationList, Target: msg.Ref{Kind: kind}, After: after, Limit: limit}})
		reply := a.reply(r.t)
		keys, after, more = append(keys, reply.Keys...), reply.More, reply.More != ""
	}
	return keys
}

// list returns a page of a list. Like a node, it asks again while the page has room.
func (r *rig) list(p msg.Partition, q msg.Request) (page msg.Reply) {
	for q.Operation = msg.OperationList; ; {
		a := &caller{}
		r.step(p, msg.Command{Kind: msg.CommandRequest, Waiter: a, Request: new(q)})
		part := a.reply(r.t)
		page.Keys, page.Workflows = append(page.Keys, part.Keys...), append(page.Workflows, part.Workflows...)
		q.After, q.Limit = part.More, q.Limit-len(part.Keys)
		if q.After == "" || q.Limit <= 0 {
			return page
		}
	}
}

// puts returns changes that put entries into the map "m".
func puts(from, to int) (changes []msg.Change) {
	for n := from; n < to; n++ {
		changes = append(changes, msg.Change{Kind: msg.ChangePut, Field: "m", Key: fmt.Sprint(n), Value: []byte("a value of some length")})
	}
	return changes
}

package bench

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/embedded"
	"github.com/holdfast-io/holdfast/internal/engine"
	"github.com/holdfast-io/holdfast/internal/engine/rows"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/store/lsm"
)

// This file makes most of the state of the workload large without a server, which would need over an hour for the
// full size. It runs the same handlers on one partition after the other, and writes each as a conversion does.

const phaseSeed = "seed"

// requestedMax bounds the entities that the later phases create by requests.
const requestedMax = 100_000

// seeded returns the number of entities that the phase seed creates.
func seeded(keys int) int { return max(keys/2, keys-requestedMax) }

// seeder makes the requests of one partition, without a log.
type seeder struct {
	id        msg.Partition
	program   program.Program
	partition *engine.Partition
	out       engine.Output
	requests  uint64
	now       msg.Time // of the next request; 0: the present
	err       error
}

// Answer implements msg.Waiter. The seeder reads the replies in the output.
func (*seeder) Answer(msg.Reply) {}

// request makes a request, and runs its turns.
func (s *seeder) request(ctx context.Context, r msg.Request, input any) {
	if input != nil {
		r.Payload.Body, _ = json.Marshal(input) // strings and numbers
	}
	s.requests++
	r.Invocation = msg.NewInvocationID(s.id, 0, s.requests)
	for c := (&msg.Command{Kind: msg.CommandRequest, Request: &r, Waiter: s}); c != nil; {
		s.out.Reset()
		c.Now = cmp.Or(s.now, msg.TimeOf(time.Now()))
		s.partition.Step(c, &s.out)
		c = nil
		for n := range s.out.Effects {
			if e := &s.out.Effects[n]; e.Kind == msg.EffectRun {
				e.Turn.Partition = s.id
				c = new(e.Turn.Returned(s.program.Turn(ctx, e.Turn)))
			} else if e.Reply.Err != nil {
				s.err = e.Reply.Err
			}
		}
	}
}

// placed returns the numbers below count by the partitions of their keys.
func placed(kind string, count int) (all [partitions][]int32) {
	for i := range count {
		p := msg.PartitionOf(msg.Ref{Kind: kind, Key: scattered(i)}, "", partitions)
		all[p] = append(all[p], int32(i))
	}
	return all
}

// seed fills the data directory of the workload large.
func (r *phaseRun) seed(ctx context.Context) error {
	count := seeded(r.result.Keys)
	entities := placed("note", count)
	runs := placed("rest", count/entitiesPerWorkflow)
	bytes, err := seeding{
		code:     r.app.app.Program(),
		fill:     func(s *seeder) { s.fill(ctx, entities[s.id], runs[s.id], count/entitiesPerEntry) },
		progress: func(percent int) error { return r.bench.print(phaseLine{Percent: percent}, nil) },
	}.write(ctx, r.bench.options.Data)
	r.result.Operations = uint64(count)
	r.result.DiskPerOp = round(per(float64(bytes), r.result.Operations), 1)
	return err
}

// seeding makes state without a server. It makes no rows of views: the first start builds those.
type seeding struct {
	code     program.Program
	fill     func(*seeder) // makes the requests of one partition
	progress func(percent int) error
}

// write fills a new data directory, and returns the size of its files of state.
func (g seeding) write(ctx context.Context, directory string) (bytes int64, err error) {
	data, err := embedded.Open(embedded.Config{Dir: filepath.Join(directory, "data"), Identity: host.Identity{Partitions: partitions}})
	if err != nil {
		return 0, err
	}
	shared := lsm.New(lsm.Config{Bytes: 64 << 20, Stores: 1})
	defer func() { err = errors.Join(err, shared.Close(), data.Close()) }()

	epoch, _, err := data.Log().Acquire(ctx)
	if err != nil {
		return 0, err
	}
	store, err := shared.Open(data.Files(), host.Manifest{}, epoch)
	if err != nil {
		return 0, err
	}

	checkpoints, err := g.writePartitions(ctx, store)
	if err := errors.Join(err, host.Raise(ctx, data, msg.FormatRows)); err != nil {
		return 0, err
	}
	if err := store.Publish(checkpoints); err != nil {
		return 0, err
	}

	m, err := data.Files().Manifest()
	for _, f := range m.Files {
		bytes += f.Bytes
	}
	return bytes, err
}

func (g seeding) writePartitions(ctx context.Context, store rows.Store) ([]host.Checkpoint, error) {
	checkpoints := make([]host.Checkpoint, partitions)
	errs := make([]error, partitions)
	d := g.code.Describe()
	var next atomic.Int64
	var writing sync.Mutex
	var wait sync.WaitGroup
	for range min(runtime.GOMAXPROCS(0), 4) { // each has a partition in memory
		wait.Go(func() {
			for p := next.Add(1) - 1; p < partitions && ctx.Err() == nil; p = next.Add(1) - 1 {
				s := &seeder{id: msg.Partition(p), program: g.code}
				s.partition = engine.New(engine.Config{Partition: s.id, Partitions: partitions, Kinds: d.Kinds, CodeVersion: d.CodeVersion})
				g.fill(s)
				checkpoints[p] = host.Checkpoint{Partition: s.id, Start: s.partition.Index(), End: s.partition.Index(), Frame: 1}
				writing.Lock()
				errs[p] = errors.Join(s.err, s.partition.WriteRows(engine.Rows{}, store.Write), g.progress(int(100*p/partitions)))
				writing.Unlock()
			}
		})
	}
	wait.Wait()
	return checkpoints, errors.Join(append(errs, ctx.Err())...)
}

// fill creates the entities and the runs with some numbers, and the entries of the catalog if that is in the partition.
func (s *seeder) fill(ctx context.Context, entities, runs []int32, entries int) {
	for _, i := range entities {
		s.request(ctx, msg.Request{Operation: msg.OperationCall, Target: msg.Ref{Kind: "note", Key: scattered(int(i))}, Handler: "rewrite"}, letters(int(i), 0, textBytes))
	}
	for _, i := range runs {
		key := scattered(int(i))
		s.request(ctx, msg.Request{Operation: msg.OperationSubmit, Target: msg.Ref{Kind: "rest", Key: key}, Handler: msg.HandlerRun,
			Identity: msg.Identity{IdempotencyKey: "start-" + key}}, nil)
	}
	all := msg.Ref{Kind: "catalog", Key: catalogKey}
	some := 100 * entriesPerUpdate
	for first := 0; first < entries && msg.PartitionOf(all, "", partitions) == s.id; first += some {
		s.request(ctx, msg.Request{Operation: msg.OperationCall, Target: all, Handler: "enter"}, span{first, min(first+some, entries)})
	}
}

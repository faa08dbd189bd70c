package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
)

const (
	// workloadNode is the node that the workload takeover kills.
	workloadNode = "takeover-node"
	// clusterVariable has the URL for that node: other users can read command lines.
	clusterVariable = "HOLDFAST_BENCH_CLUSTER"
	// keysDefaultMoved is the number of entities of the workloads move and takeover.
	keysDefaultMoved = 100_000
)

// paused is a line of the workloads move and takeover. A pause is the longest update of a log
// group in the time in which it got another owner.
type paused struct {
	Workload    string  `json:"workload"`
	Concurrency int     `json:"concurrency"`
	Keys        int     `json:"keys"`
	Moves       uint64  `json:"moves"`
	PauseP50    float64 `json:"pause_p50_ms"`
	PauseP99    float64 `json:"pause_p99_ms"`
	PauseMax    float64 `json:"pause_max_ms"`
	UnmovedMax  float64 `json:"unmoved_max_ms"` // the longest update of all other log groups
}

// pauseRun measures the pauses of log groups that get another owner.
type pauseRun struct {
	*cluster
	moved, unmoved histogram
}

// withEntities calls run with a cluster that has nodes and entities.
func (b *bench) withEntities(ctx context.Context, nodes, callers int, run func(*cluster) error) (err error) {
	c, err := b.newCluster(ctx, cmp.Or(b.options.Keys, keysDefaultMoved), 0, callers)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.close()) }()
	b.progress.show("prepare %d entities", c.keys)
	if err := c.start(ctx, nodes); err != nil {
		return err
	}
	if err := new(workload).fill(ctx, c.nodes[0]); err != nil {
		return err
	}
	return run(c)
}

// runMoves moves log groups between two nodes while callers update entities.
func runMoves(ctx context.Context, b *bench, callers int) error {
	return b.withEntities(ctx, 2, callers, func(c *cluster) error {
		r := &pauseRun{cluster: c}
		for n, end := 0, time.Now().Add(b.options.Duration); n == 0 || time.Now().Before(end); n++ {
			b.progress.show("move: %d log groups", r.moved.total)
			if err := r.during(ctx, 2, func() error { return c.operateFirst(ctx, []string{"drain", "undrain"}[n%2]) }); err != nil {
				return err
			}
		}
		return r.print(b, "move")
	})
}

// runTakeovers kills one of two nodes while callers update entities, and then freezes one, which
// looks like the loss of its machine.
func runTakeovers(ctx context.Context, b *bench, callers int) error {
	return b.withEntities(ctx, 1, callers, func(c *cluster) error {
		if err := b.takeOver(ctx, c, "takeover-process", syscall.SIGKILL); err != nil {
			return err
		}
		return b.takeOver(ctx, c, "takeover-machine", syscall.SIGSTOP)
	})
}

func (b *bench) takeOver(ctx context.Context, c *cluster, name string, signal syscall.Signal) error {
	b.progress.show("%s", name)
	other, err := startChild(b.stderr, []string{"bench", "--workload", workloadNode, "--cluster", "-", "--memory", strconv.FormatInt(b.options.Memory, 10)}, clusterVariable+"="+c.config.Cluster)
	if err != nil {
		return err
	}
	defer other.Kill()
	r := &pauseRun{cluster: c}
	if err := r.during(ctx, 2, func() error {
		return errors.Join(other.wait(ctx, b.options.Duration), syscall.Kill(other.Pid(), signal))
	}); err != nil {
		return err
	}
	return r.print(b, name)
}

func runNode(ctx context.Context, b *bench, _ int) error {
	e := newEnvironment(newApplication(0, partitions), 0, 0)
	if err := e.start(ctx, b.nodeConfig(os.Getenv(clusterVariable))); err != nil {
		return err
	}
	<-ctx.Done()
	return e.close()
}

// during waits for a number of nodes. Then it updates entities during a change, and until the
// nodes of this process serve all log groups. Each log group has callers of its own, at least one.
func (r *pauseRun) during(ctx context.Context, nodes int, change func() error) error {
	before, err := r.waitForMoves(ctx, nodes)
	if err != nil {
		return err
	}
	keys := make([][]string, len(before.Groups))
	for _, key := range r.nodes[0].keys {
		group := int(msg.PartitionOf(msg.Ref{Kind: "tally", Key: key}, "", partitions)) % len(keys)
		keys[group] = append(keys[group], key)
	}
	var stop atomic.Bool
	var working sync.WaitGroup
	parts := make([]measured, max(r.callers, len(keys)))
	for i := range parts {
		if own, c := keys[i%len(keys)], r.nodes[0].typed.With(ctx); len(own) > 0 {
			update := func() error { _, err := add.Call(c, own[rand.IntN(len(own))], 1); return err }
			working.Go(func() { parts[i].repeat(ctx, update, &stop) })
		}
	}
	after := before
	if err = change(); err == nil {
		after, err = r.waitForMoves(ctx, len(r.nodes))
	}
	stop.Store(true)
	working.Wait()
	for group, g := range after.Groups {
		var all measured
		for i := group; i < len(parts); i += len(keys) {
			all.merge(&parts[i])
		}
		if err = cmp.Or(err, all.failure); g.Owner == before.Groups[group].Owner {
			r.unmoved.add(all.times.largest)
		} else if all.operations > 0 {
			r.moved.add(all.times.largest)
		}
	}
	return err
}

func (r *pauseRun) print(b *bench, name string) error {
	p := paused{
		Workload: name, Concurrency: r.callers, Keys: r.keys, Moves: r.moved.total,
		PauseP50: milliseconds(r.moved.quantile(0.5)), PauseP99: milliseconds(r.moved.quantile(0.99)),
		PauseMax: milliseconds(r.moved.largest), UnmovedMax: milliseconds(r.unmoved.largest),
	}
	b.progress.clear()
	return b.print(p, func() error {
		_, err := fmt.Fprintf(b.stdout, "%s, %d callers, %d entities: %d log groups paused for %.0f ms (p50), %.0f ms (p99), at most %.0f ms; others at most %.0f ms\n",
			name, p.Concurrency, p.Keys, p.Moves, p.PauseP50, p.PauseP99, p.PauseMax, p.UnmovedMax)
		return err
	})
}

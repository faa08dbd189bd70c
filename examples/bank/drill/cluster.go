package drill

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/examples/bank/bank"
)

// nodesMax bounds the nodes of a cluster drill: each is a process.
const nodesMax = 20

// clusterConfig has the values of the flags of a cluster drill.
type clusterConfig struct {
	load
	database string
	nodes    int
}

func (c *clusterConfig) register(set *flag.FlagSet) {
	set.StringVar(&c.database, "database", "", "`URL` of a PostgreSQL database, for a temporary schema; by default the drill starts two servers, and lets the second replace the first")
	set.IntVar(&c.nodes, "nodes", 3, "`number` of nodes")
	c.load.register(set, time.Minute)
}

// ClusterMain runs the drill of a cluster and returns the exit code, as Main does. The last
// line of stdout is "drill: ok transfers=N kills=N moves=N lost=0 doubled=0 pause_ms=N", where
// moves counts log groups that one node has given to another, and pause_ms is the longest time
// that a client has waited for a reply.
func ClusterMain(ctx context.Context, arguments []string, stdout, stderr io.Writer) (code int) {
	var c clusterConfig
	set := flag.NewFlagSet("cluster", flag.ContinueOnError)
	c.register(set)
	err := c.parse(set, arguments)
	err = errors.Join(err, checkBounds("nodes", c.nodes, 2, nodesMax))
	switch {
	case errors.Is(err, flag.ErrHelp):
		fmt.Fprint(stdout, "The drill disturbs the nodes of a cluster at work and checks every transfer.\n\nFlags:\n")
		set.SetOutput(stdout)
		set.PrintDefaults()
		return 0
	case err != nil:
		fmt.Fprintf(stderr, "drill: %v; --help lists the flags\n", err)
		return 2
	case runtime.GOOS == "windows":
		fmt.Fprintln(stderr, "drill: a cluster does not run on Windows: use WSL 2")
		return 2
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	return conductCluster(ctx, &c, stdout, stderr)
}

func conductCluster(ctx context.Context, c *clusterConfig, stdout, stderr io.Writer) (code int) {
	limit := 2*c.duration + 5*time.Minute
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("it did not end within %v", limit))
	defer cancel()
	d := &clusterDrill{config: c, progress: newProgress(stderr), ledger: ledger{opening: openingBalance}}
	err := d.run(ctx)
	d.progress.end()
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if err == nil && d.report.sound() {
		fmt.Fprintf(stdout, "drill: ok %v\n", d)
		return 0
	}
	for _, n := range d.nodes {
		for _, line := range n.log.Last(logLinesMax) {
			fmt.Fprintf(stderr, "node %d: %s\n", n.number, line)
		}
	}
	if err != nil {
		d.report.reasons = append(d.report.reasons, err.Error())
	}
	fmt.Fprintf(stdout, "drill: FAILED %v seed=%d: %s\n", d, c.seed, d.report.why())
	return 1
}

// clusterDrill is one run.
type clusterDrill struct {
	config   *clusterConfig
	progress *progress
	database *storage
	nodes    []*node
	bank     *holdfast.Client
	report   report

	mu      sync.Mutex
	ledger  ledger
	longest time.Duration // time of a call
}

// String returns the fields of the last line.
func (d *clusterDrill) String() string {
	moves := 0
	for _, n := range d.nodes {
		moves += int(n.moves.Load())
	}
	return fmt.Sprintf("transfers=%d kills=%d moves=%d lost=%d doubled=%d pause_ms=%d",
		len(d.ledger.done), d.report.kills, moves, d.report.lost, d.report.doubled, d.longest.Milliseconds())
}

// run runs the drill from the start of the database to the last check.
func (d *clusterDrill) run(ctx context.Context) (err error) {
	d.progress.say("start", "seed %d", d.config.seed)
	if d.database, err = openStorage(ctx, d.config.database); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.database.close()) }()
	defer d.killAll()
	if err := d.startAll(ctx); err != nil {
		return err
	}
	d.progress.say("open", "%d accounts", d.config.accounts)
	if err := d.openAccounts(ctx); err != nil {
		return err
	}
	if err := d.work(ctx); err != nil {
		return err
	}
	d.progress.say("check", "every account, once all deposits have arrived")
	if err := d.check(ctx); err != nil {
		return err
	}
	var addresses []string
	for _, n := range d.nodes {
		addresses = append(addresses, n.port.Address())
	}
	return d.config.checkEvictions(ctx, addresses...)
}

// openAccounts divides the accounts among the clients.
func (d *clusterDrill) openAccounts(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var opening sync.WaitGroup
	for first := range d.config.clients {
		opening.Go(func() {
			for i := first; i < d.config.accounts && ctx.Err() == nil; i += d.config.clients {
				if _, err := bank.Deposit.Call(d.bank.With(ctx), accountName(i), openingBalance, holdfast.IdempotencyKey("open")); err != nil {
					cancel(fmt.Errorf("open %s: %w", accountName(i), err))
				}
			}
		})
	}
	opening.Wait()
	return context.Cause(ctx)
}

// work makes transfers and disturbs the nodes meanwhile.
func (d *clusterDrill) work(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var stop atomic.Bool
	var working sync.WaitGroup
	for i := range d.config.clients {
		p := &payer{drill: d, bank: d.bank.With(ctx), name: fmt.Sprintf("client-%d", i), random: rand.New(rand.NewPCG(d.config.seed, uint64(i)+1))}
		working.Go(func() {
			for !stop.Load() {
				if err := p.pay(); err != nil {
					cancel(fmt.Errorf("a client got an error: %w", err))
					return
				}
			}
		})
	}
	err := d.disturb(ctx)
	stop.Store(true)
	if err != nil {
		cancel(err)
	}
	working.Wait()
	return errors.Join(err, context.Cause(ctx))
}

// payer is a client that makes one transfer after another. It expects no error but
// bank.ErrInsufficient: the connection waits for the next owner of an account.
type payer struct {
	drill  *clusterDrill
	bank   *holdfast.ClientContext
	name   string
	random *rand.Rand
	sent   int
}

func (p *payer) pay() error {
	accounts := p.drill.config.accounts
	t := transfer{from: p.random.IntN(accounts), to: p.random.IntN(accounts - 1), amount: 1 + p.random.Int64N(amountMax), way: way(p.random.IntN(workflowEvery))}
	if t.to >= t.from {
		t.to++
	}
	p.sent++
	key := fmt.Sprintf("%s-%d", p.name, p.sent)
	left, err := p.send(key, t)
	t.refused = errors.Is(err, bank.ErrInsufficient)
	if err != nil && !t.refused {
		return fmt.Errorf("transfer %s: %w", key, err)
	}
	if p.random.IntN(loseEvery) == 0 {
		if again, repeated := p.send(key, t); again != left || (repeated == nil) != (err == nil) {
			return fmt.Errorf("transfer %s was answered with %d, %v, and its repetition with %d, %w", key, left, err, again, repeated)
		}
	}
	p.drill.mu.Lock()
	defer p.drill.mu.Unlock()
	p.drill.ledger.done = append(p.drill.ledger.done, t)
	return nil
}

// send makes the transfer, or repeats it.
func (p *payer) send(key string, t transfer) (left int64, err error) {
	from, to := accountName(t.from), accountName(t.to)
	began := time.Now()
	switch t.way {
	case byWorkflow:
		left, err = bank.Pay.Call(p.bank, key, bank.Payment{From: from, To: to, Amount: t.amount})
	case byEvent:
		err = bank.Moved.Raise(p.bank, bank.Payment{From: from, To: to, Amount: t.amount}, holdfast.IdempotencyKey(key))
	default:
		left, err = bank.Transfer.Call(p.bank, from, bank.Move{To: to, Amount: t.amount}, holdfast.IdempotencyKey(key))
	}
	took := time.Since(began)
	p.drill.mu.Lock()
	defer p.drill.mu.Unlock()
	p.drill.longest = max(p.drill.longest, took)
	return left, err
}

// check compares all balances, once all deposits have arrived.
func (d *clusterDrill) check(ctx context.Context) error {
	for deadline := time.Now().Add(settleTimeMax); ; {
		balances := make([]int64, d.config.accounts)
		for i := range balances {
			var err error
			if balances[i], err = bank.Balance.Call(d.bank.With(ctx), accountName(i), holdfast.None); err != nil {
				return fmt.Errorf("read the balance of %s: %w", accountName(i), err)
			}
		}
		kills := d.report.kills
		d.report = report{kills: kills}
		if d.ledger.compare(balances, &d.report); d.report.sound() || time.Now().After(deadline) {
			return nil
		}
		time.Sleep(settlePause)
	}
}

package drill

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/retry"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
)

const (
	// settleTimeMax bounds the time until all sent deposits have arrived.
	settleTimeMax = 15 * time.Second
	// settlePause is the pause between two checks.
	settlePause = 20 * time.Millisecond
	// progressEvery is the interval of the progress line.
	progressEvery = 100 * time.Millisecond
)

// drill is one run.
type drill struct {
	config   *config
	progress *progress
	door     *door
	counts   counts
	log      child.Log
	server   *process
	abort    context.CancelCauseFunc
	unwatch  func() // called before the drill ends the server
	clients  []*client
	report   report
	recovery []*life // one for each restart
	total    int64   // cents in all accounts, at the latest check

	mu      sync.Mutex
	example string // of replies that differ
}

// run runs the drill. After an error the report has the results until then.
func (d *drill) run(ctx context.Context) (*report, error) {
	directory, err := os.MkdirTemp("", "holdfast-bank-drill-")
	if err != nil {
		return &d.report, fmt.Errorf("make a directory for the data: %w", err)
	}
	defer d.leave(directory)
	d.door = newDoor()
	ctx, d.abort = context.WithCancelCause(ctx)
	defer d.abort(nil)
	defer func() {
		if d.server != nil && d.server.Running() {
			d.server.Kill()
		}
	}()
	if err = d.work(ctx, directory); err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	for _, l := range d.recovery {
		select {
		case <-l.first:
			d.report.recovery = max(d.report.recovery, l.recovery)
		default:
		}
	}
	if different := d.counts.different.Load(); different > 0 {
		d.report.wrong("%d repeated requests were answered differently (%s)", different, d.example)
	}
	return &d.report, err
}

func (d *drill) leave(directory string) {
	if d.config.keep {
		d.progress.say("kept", "the data is in %s", directory)
		return
	}
	if err := os.RemoveAll(directory); err != nil {
		d.progress.say("left behind", "%v", err)
	}
}

// work runs the drill from the first start of the server to the last check.
func (d *drill) work(ctx context.Context, directory string) error {
	d.progress.say("start", "seed %d", d.config.seed)
	if err := d.start(ctx, directory); err != nil {
		return err
	}
	if err := d.openAccounts(ctx); err != nil {
		return err
	}
	if err := d.transferAndKill(ctx, directory); err != nil {
		return err
	}
	if err := d.settle(ctx); err != nil {
		return err
	}
	if !d.report.sound() {
		return nil
	}
	if err := d.config.checkEvictions(ctx, d.server.Address()); err != nil {
		return err
	}
	d.progress.say("restart", "shut the server down, start it, and check again")
	d.unwatch()
	if err := stopServer(d.server); err != nil {
		return err
	}
	d.door.shut()
	if err := d.start(ctx, directory); err != nil {
		return err
	}
	return d.settle(ctx)
}

// start starts a server and gives its address to the clients.
func (d *drill) start(ctx context.Context, directory string) (err error) {
	if d.server, err = d.config.startServer(ctx, directory, &d.log); err == nil {
		d.door.open(d.server.Address(), d.server.Began())
		d.unwatch = d.watchServer(ctx, d.server)
	}
	return err
}

// watchServer aborts the drill if the server ends before a call of unwatch. Clients would
// repeat their requests in vain.
func (d *drill) watchServer(ctx context.Context, server *process) (unwatch func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		select {
		case <-server.Exited():
			d.abort(fmt.Errorf("the server ended by itself: %w", server.Err()))
		case <-ctx.Done():
		}
	})
	return func() {
		cancel()
		watching.Wait()
	}
}

// openAccounts pays the opening balance into each account, twice with the same key.
func (d *drill) openAccounts(ctx context.Context) error {
	d.progress.say("open", "%d accounts", d.config.accounts)
	c := d.newClient("open", 0)
	defer c.web.CloseIdleConnections()
	for i := range d.config.accounts {
		r := request{key: c.nextKey(), path: accountPath + accountName(i) + "/deposit", body: fmt.Appendf(nil, "%d", openingBalance)}
		for range 2 {
			got, err := c.send(ctx, r)
			if err != nil {
				return err
			}
			if balance, err := got.number(); err != nil || balance != openingBalance {
				return fmt.Errorf("opening %s was answered %q, want %d", accountName(i), got.body, openingBalance)
			}
		}
	}
	return nil
}

// transferAndKill runs the clients and kills the server meanwhile.
func (d *drill) transferAndKill(ctx context.Context, directory string) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stop := make(chan struct{})
	var working sync.WaitGroup
	for i := range d.config.clients {
		c := d.newClient(fmt.Sprintf("client-%d", i), uint64(i)+1)
		d.clients = append(d.clients, c)
		working.Go(func() {
			if err := c.work(ctx, stop); err != nil {
				cancel(err)
			}
		})
	}
	err := d.kills(ctx, directory)
	close(stop)
	if err != nil {
		cancel(err)
	}
	working.Wait()
	for _, c := range d.clients {
		d.report.transfers += len(c.done)
		for _, t := range c.done {
			switch t.way {
			case byWorkflow:
				d.report.workflows++
			case byEvent:
				d.report.events++
			}
		}
	}
	if err == nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return err
}

// kills kills the server after random times.
func (d *drill) kills(ctx context.Context, directory string) error {
	random := rand.New(rand.NewPCG(d.config.seed, 1<<32))
	share := d.config.duration / time.Duration(d.config.kills+1)
	for range d.config.kills {
		if err := d.pause(ctx, share/4+rand64(random, share*3/4)); err != nil {
			return err
		}
		if err := d.kill(ctx, directory); err != nil {
			return err
		}
	}
	return d.pause(ctx, share)
}

func rand64(random *rand.Rand, most time.Duration) time.Duration {
	return time.Duration(random.Int64N(int64(most) + 1))
}

// pause waits while the clients work, and shows their progress.
func (d *drill) pause(ctx context.Context, howLong time.Duration) error {
	timer, tick := time.NewTimer(howLong), time.NewTicker(progressEvery)
	defer timer.Stop()
	defer tick.Stop()
	for {
		d.progress.say(fmt.Sprintf("work, %d of %d kills", d.report.kills, d.config.kills), "%d transfers, %d requests repeated",
			d.counts.transfers.Load(), d.counts.repeats.Load())
		select {
		case <-timer.C:
			return nil
		case <-tick.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// kill kills the server during requests, starts it again, and waits for its first reply.
func (d *drill) kill(ctx context.Context, directory string) error {
	for d.door.inFlight.Load() == 0 {
		if err := d.pause(ctx, time.Millisecond); err != nil {
			return err
		}
	}
	d.unwatch()
	d.server.Kill()
	d.door.shut()
	d.report.kills++
	transfers := d.counts.transfers.Load()
	if err := d.start(ctx, directory); err != nil {
		return err
	}
	l, err := d.door.enter(ctx)
	if err != nil {
		return err
	}
	d.recovery = append(d.recovery, l)
	select {
	case <-l.first:
		d.progress.note("Killed the server after %d transfers. The new one replied %d ms after its start.", transfers, l.recovery.Milliseconds())
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// settle waits until no message is pending, and checks every balance.
func (d *drill) settle(ctx context.Context) error {
	d.progress.say("check", "every account, once all deposits have arrived")
	c := d.newClient("check", 1<<33)
	defer c.web.CloseIdleConnections()
	for deadline := time.Now().Add(settleTimeMax); ; {
		under, err := d.underWay(ctx, c)
		if err != nil {
			return err
		}
		if under == 0 {
			break
		}
		if time.Now().After(deadline) {
			d.report.wrong("%d messages have not arrived after %v", under, settleTimeMax)
			break
		}
		if !retry.Sleep(ctx, settlePause) {
			return context.Cause(ctx)
		}
	}
	balances, err := d.balances(ctx, c)
	if err != nil {
		return err
	}
	d.total = 0
	for _, balance := range balances {
		d.total += balance
	}
	d.ledger().compare(balances, &d.report)
	return nil
}

func (d *drill) ledger() *ledger {
	l := &ledger{opening: openingBalance}
	for _, c := range d.clients {
		l.done = append(l.done, c.done...)
	}
	return l
}

func (d *drill) balances(ctx context.Context, c *client) ([]int64, error) {
	balances := make([]int64, d.config.accounts)
	for i := range balances {
		got, err := c.send(ctx, request{path: accountPath + accountName(i) + "/balance"})
		if err == nil {
			balances[i], err = got.number()
		}
		if err != nil {
			return nil, fmt.Errorf("read the balance of %s: %w", accountName(i), err)
		}
	}
	return balances, nil
}

// underWay returns the number of pending messages, from the metrics of the server.
func (d *drill) underWay(ctx context.Context, c *client) (int64, error) {
	l, err := d.door.enter(ctx)
	if err != nil {
		return 0, err
	}
	get, err := http.NewRequestWithContext(ctx, http.MethodGet, l.base+"/metrics", http.NoBody)
	if err != nil {
		return 0, err
	}
	response, err := c.web.Do(get)
	if err != nil {
		return 0, fmt.Errorf("read the metrics: %w", err)
	}
	defer response.Body.Close()
	var sum float64
	found := 0
	for lines := bufio.NewScanner(response.Body); lines.Scan(); {
		name, value, _ := strings.Cut(lines.Text(), " ")
		if name != "holdfast_outbox_messages" && name != "holdfast_queue_inputs" {
			continue
		}
		var n float64
		if _, err := fmt.Sscan(value, &n); err != nil {
			return 0, fmt.Errorf("read the metrics: %s is %q", name, value)
		}
		sum, found = sum+n, found+1
	}
	if found != 2 {
		return 0, errors.New("read the metrics: holdfast_outbox_messages or holdfast_queue_inputs is missing")
	}
	return int64(sum), nil
}

// differs keeps one example of a repeated request with another reply.
func (d *drill) differs(first answered, again answer) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.example == "" {
		d.example = fmt.Sprintf("%v: first %d %s, then %d %s", first.request,
			first.answer.status, first.answer.body, again.status, again.body)
	}
}

func (d *drill) serverLog() []string { return d.log.Last(logLinesMax) }

package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/server"
)

const (
	workloadListeners = "feed-listeners" // the clients of feed-idle
	listenersVariable = "HOLDFAST_BENCH_LISTENERS"
	feedKeep          = 500 // entries of a key, and so of a backlog: five attempts of an endpoint
)

var inbox = holdfast.NewFeed[int64]("inbox")

// withFeed runs do with a server that has the feed inbox, and may post to some URLs.
func (b *bench) withFeed(ctx context.Context, callers int, urls []string, do func(*environment) error) (err error) {
	directory, err := makeDirectory(b.options.Data)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, removeDirectory(directory)) }()
	a := new(application)
	a.app = holdfast.NewApp("bench", add.Handle(a.add), get.Handle(holdfast.NoInput(a.get)), inbox.Options(holdfast.FeedOptions{Keep: feedKeep}))
	e := b.newEnvironment(a, cmp.Or(b.options.Keys, keysDefault), callers)
	e.option = func(c *server.Config) { c.AllowedEndpoints = urls }
	if err := e.startIn(ctx, directory, warnings(b.stderr)); err != nil {
		return err
	}
	return errors.Join(do(e), e.close())
}

func appendTo(c *holdfast.ClientContext, key string) error {
	_, err := inbox.Submit(c, key, 1)
	return err
}

// arrivals counts the entries that a listener or a receiver still has to get.
type arrivals struct {
	left atomic.Int64
	all  chan struct{}
}

func (a *arrivals) count() {
	if a.left.Add(-1) == 0 {
		a.all <- struct{}{}
	}
}

// after returns an operation that ends when a number of entries have arrived.
func (a *arrivals) after(ctx context.Context, entries int64, cause operation) operation {
	return func() error {
		a.left.Store(entries)
		if err := cause(); err != nil {
			return err
		}
		select {
		case <-a.all:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// feedCase is a line of the output. Each call of its callers handles a number of entries.
type feedCase struct {
	name          string
	keys, entries int
	callers       []operation
}

func (b *bench) compareFeeds(ctx context.Context, workload string, cases ...feedCase) error {
	var slices []func(time.Duration) *measured
	for _, c := range cases {
		slices = append(slices, func(d time.Duration) *measured { return measure(ctx, noLog{}, c.callers, d, nil) })
	}
	all, err := b.inTurn(ctx, workload, slices...)
	for n, c := range cases[:len(all)] {
		all[n].operations *= uint64(c.entries)
		err = cmp.Or(err, b.printViews(newViewResult(workload, c.name, len(c.callers), c.keys, &all[n], &all[0])))
	}
	return err
}

// runFeed compares updates with appends, and with appends that end at a listener in this process.
func runFeed(ctx context.Context, b *bench, callers int) error {
	return b.withFeed(ctx, callers, nil, func(e *environment) error {
		ctx, cancel := context.WithCancelCause(ctx)
		var listeners sync.WaitGroup
		defer listeners.Wait()
		defer cancel(nil)

		c := e.typed.With(ctx)
		keys := len(e.keys)
		heard := make([]operation, callers)
		if err := cmp.Or(new(workload).fill(ctx, e), fill(ctx, keys, func(i int) error { return appendTo(c, e.keys[i]) })); err != nil {
			return err
		}

		for n := range heard {
			key, a := strconv.Itoa(n), &arrivals{all: make(chan struct{}, 1)}
			heard[n] = a.after(ctx, 1, func() error { return appendTo(c, key) })
			listeners.Go(func() {
				for _, err := range inbox.Follow(c, key, "") {
					if err != nil {
						cancel(err)
						return
					}
					a.count()
				}
			})
		}

		updates := newOperations(callers, func(r *rand.Rand) operation { return newUpdateCaller(ctx, e, r) })
		appends := newOperations(callers, func(r *rand.Rand) operation { return func() error { return appendTo(c, e.keys[r.IntN(keys)]) } })
		return b.compareFeeds(ctx, "feed", feedCase{"update", keys, 1, updates}, feedCase{"append", keys, 1, appends}, feedCase{"append to listener", callers, 1, heard})
	})
}

// runDeliveries compares bare posts with the deliveries to one endpoint for each caller, at one receiver.
func runDeliveries(ctx context.Context, b *bench, callers int) error {
	mux := http.NewServeMux()
	mux.HandleFunc("/v1/", serveEcho)
	receiver, err := startEchoWith(mux)
	if err != nil {
		return err
	}

	return errors.Join(b.withFeed(ctx, callers, []string{receiver.base + "/"}, func(e *environment) error {
		c := e.typed.With(ctx)
		backlogs := make([]operation, callers)
		singles := make([]operation, callers)
		err := fill(ctx, callers*feedKeep, func(i int) error { return appendTo(c, strconv.Itoa(i%callers)) })
		for n := range callers {
			key, a := strconv.Itoa(n), &arrivals{all: make(chan struct{}, 1)}
			mux.HandleFunc("/"+key, func(w http.ResponseWriter, r *http.Request) { serveEcho(w, r); a.count() })
			backlogs[n] = a.after(ctx, feedKeep, func() error { return inbox.ReplayEndpoint(c, key, "", "") })
			singles[n] = a.after(ctx, 1, func() error { return appendTo(c, key) })
			err = cmp.Or(err, inbox.SetEndpoint(c, key, holdfast.Endpoint{URL: receiver.base + "/" + key, Secret: fmt.Sprintf("whsec_%032d", n)}))
		}
		if err != nil {
			return err
		}

		bare := newOperations(callers, func(r *rand.Rand) operation { return newPostCaller(ctx, e.web, receiver.base, e.keys, "", 200, r) })
		return b.compareFeeds(ctx, "feed-post", feedCase{"bare client", callers, 1, bare},
			feedCase{fmt.Sprint("backlog of ", feedKeep), callers, feedKeep, backlogs}, feedCase{"append to receiver", callers, 1, singles})
	}), receiver.close())
}

// runIdleListeners measures this process before and while another one has a stream for each key.
func runIdleListeners(ctx context.Context, b *bench, _ int) error {
	return b.withFeed(ctx, 0, nil, func(e *environment) error {
		idle := func() (kib, cores float64) {
			cpu := usageNow().cpu
			_ = pause(ctx, b.options.Duration) // the next use of ctx fails too
			cores = round((usageNow().cpu-cpu).Seconds()/b.options.Duration.Seconds(), 4)
			return float64(memoryInUse()) / 1024, cores
		}

		before, without := idle()
		clients, _, err := b.startListener(ctx, workloadListeners, "", fmt.Sprint(listenersVariable, "=", e.server.Addr(), " ", len(e.keys)))
		if err != nil {
			return err
		}
		defer clients.Kill()
		after, with := idle()
		if err := clients.wait(ctx, time.Millisecond); err != nil { // a stream has ended
			return err
		}

		each := round((after-before)/float64(len(e.keys)), 1)
		return b.print(map[string]any{"workload": "feed-idle", "keys": len(e.keys), "kib_per_listener": each, "cores": with, "cores_without": without}, func() error {
			_, err := fmt.Fprintf(b.stdout, "feed-idle: %d listeners, %.1f KiB of heap and stack each, %.4f cores (%.4f without them)\n", len(e.keys), each, with, without)
			return err
		})
	})
}

// runListeners opens streams, and ends with the first of them.
func runListeners(ctx context.Context, b *bench, _ int) error {
	address, count := "", 0
	_, err := fmt.Sscan(os.Getenv(listenersVariable), &address, &count)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := cmp.Or(err, fill(ctx, count, func(i int) error {
		response, err := http.Get(fmt.Sprintf("http://%s/v1/feeds/inbox/%d?watch", address, i))
		if err != nil || response.StatusCode != http.StatusOK {
			return cmp.Or(err, fmt.Errorf("the server has refused listener %d: use fewer --keys", i))
		}
		go func() { _, _ = io.Copy(io.Discard, response.Body); cancel() }()
		return nil
	})); err != nil {
		return err
	}
	return cmp.Or(b.announce(0), pause(ctx, 2*durationMax))
}

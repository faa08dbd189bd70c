package bench

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/bench/internal/order"
)

// operation is the function that a caller repeats.
type operation func() error

// callers returns the numbers of callers. Each has a line in the output.
func (w *workload) callers(numbers []int) []int {
	switch {
	case w.kafka && w.name != workloadSource && w.name != workloadSourceService: // it has no callers
		return []int{0}
	case len(numbers) > 0:
		return numbers
	case w.name == workloadCloudstate, w.name == workloadQueued, w.name == workloadRequest, w.name == "feed":
		return []int{1, 64}
	case w.name == workloadSource, w.name == workloadLarge, w.name == workloadFinished, w.name == workloadView, w.name == workloadMixed, w.wal:
		return []int{256}
	case w.name == workloadViewPage, w.name == workloadIdle:
		return []int{1}
	case w.name == workloadStream:
		return []int{streamsDefault}
	case w.overload:
		return []int{overloadCallers}
	case w.special != nil:
		return []int{64}
	case w.operations > 1:
		return []int{1, fanOutMany}
	}
	return []int{1, 64, 256}
}

// workload is a kind of load on a server.
type workload struct {
	name       string
	newCaller  func(ctx context.Context, e *environment, random *rand.Rand) operation
	operations uint64 // number of operations in one call; 0: 1
	weight     int    // an operation costs about as much as this number of updates; 0: 1
	lines      int    // of the orders that are its entities; 0: they are counters
	keys       int    // default number of entities; 0: that of other workloads
	oneKey     bool
	chain      bool
	machines   bool // its keys are those of machines
	oneWay     bool // the work continues after the answer
	beside     bool // measure updates for comparison
	http       bool
	cluster    bool // it needs one
	kafka      bool // likewise
	files      bool // it can compare with a bucket
	wal        bool // it measures the WAL
	overload   bool // its servers have processes of their own
	hidden     bool

	special func(ctx context.Context, b *bench, callers int) error // runs the workload in place of bench.line; may be nil
}

// workloads returns all workloads, in the order of "all".
func workloads() []*workload {
	return slices.Concat(coreWorkloads(), machineWorkloads(), overloadWorkloads(), frontendWorkloads())
}

// coreWorkloads returns the workloads that need no broker and no front end.
func coreWorkloads() []*workload {
	return []*workload{
		{name: "update", newCaller: newUpdateCaller},
		{name: "hot", newCaller: newUpdateCaller, oneKey: true},
		{name: "read", newCaller: newReadCaller},
		{name: "send", newCaller: newSendCaller, oneWay: true, weight: 2},
		{name: "chain", newCaller: newChainCaller, chain: true, beside: true, weight: 8},
		{name: "http", newCaller: newHTTPCaller, http: true, weight: 8},
		{name: "http-send", newCaller: newHTTPSendCaller, http: true, oneWay: true, weight: 8},
		{name: "dial", newCaller: newDialCaller, beside: true},
		{name: "workflow5", newCaller: newWorkflowCaller(hello, greetedInTurn), beside: true, weight: 10},
		{name: "local5", newCaller: newWorkflowCaller(helloLocal, greetedInTurn), beside: true, weight: 8},
		{name: "step5", newCaller: newWorkflowCaller(helloSteps, greetedInTurn), beside: true, weight: 10},
		{name: "worker5", newCaller: newWorkerCaller, beside: true, weight: 16},
		{name: "fanout", newCaller: newWorkflowCaller(spread, greetedAtOnce), operations: fanOut},
		{name: "pingpong", newCaller: newRallyCaller, operations: rallyHits},
		{name: "lock2", newCaller: newPairCaller(lockPair), beside: true, weight: 16},
		{name: "event2", newCaller: newPairCaller(raisePair), beside: true, weight: 8},
		{name: "order-read", newCaller: newOrderReader, lines: order.Lines, keys: ordersDefault, weight: 4},
		{name: "order-update", newCaller: newOrderUpdater, lines: order.Lines, keys: ordersDefault, weight: 8},
		{name: "order-large", newCaller: newOrderUpdater, lines: order.LinesMany, keys: ordersDefaultLarge, weight: 40},
		{name: "order-workflow5", newCaller: newOrderFulfiller, keys: ordersDefault, weight: 80},
		{name: workloadForward, newCaller: newUpdateCaller, beside: true, cluster: true},
		{name: "move", special: runMoves, cluster: true, files: true},
		{name: "takeover", special: runTakeovers, cluster: true, files: true},
		walWorkload("wal-hot", walLoad{keys: 1000, memory: 8 << 20}),
		walWorkload("wal-cold", walLoad{keys: 100_000, textBytes: textBytes, memory: 8 << 20}),
		walWorkload("wal-wide", walLoad{keys: 25_000, textBytes: textBytes + 9*entityBytes, memory: 32 << 20}),
		walWorkload("wal-workflow5", walLoad{workflows: true, memory: 8 << 20}),
		{name: workloadNode, special: runNode, cluster: true, hidden: true},
		{name: workloadMixed, special: runMixed},
		{name: workloadHistory, special: runHistory, files: true},
		{name: workloadExpiry, special: runExpiry, files: true},
		{name: "sleep", special: runSleep},
		{name: "entities", special: runEntities},
		{name: workloadLarge, special: runLarge},
		{name: workloadFinished, special: runFinished},
		{name: "schedules", special: runSchedules},
		{name: workloadView, special: runView},
		{name: workloadViewPage, special: runViewPage},
		{name: workloadRequest, special: runRequests},
		{name: workloadReads, special: runReads},
		{name: workloadReadsServer, special: runReadsServer, hidden: true},
		{name: "feed", special: runFeed},
		{name: "feed-post", special: runDeliveries},
		{name: "feed-idle", special: runIdleListeners},
		{name: workloadStream, special: runStreams},
		{name: workloadListeners, special: runListeners, hidden: true},
		{name: workloadQueued, special: runQueued},
		{name: "backlog", special: runBacklog},
		{name: "saturated", special: runSaturated},
	}
}

// frontendWorkloads returns the workloads of brokers and front ends, and the processes that workloads start.
func frontendWorkloads() []*workload {
	return []*workload{
		{name: workloadSource, special: runSource, kafka: true},
		{name: workloadSourceService, special: runSourceService, kafka: true},
		{name: "source-memory", special: runSourceMemory, kafka: true},
		{name: workloadOutbox, special: runOutbox, kafka: true},
		{name: "sink", special: runSink("sink", false), kafka: true},
		{name: "sink-once", special: runSink("sink-once", true), kafka: true},
		{name: "kar-actor", special: runKAR("kar-actor", karActor, false)},
		{name: "kar-service", special: runKAR("kar-service", karService, false)},
		{name: "kar-tell", special: runKAR("kar-tell", karTell, true)},
		{name: "kar-session", special: runKARSession},
		{name: workloadIdle, special: runIdle},
		{name: workloadCloudstate, special: runCloudstate},
		{name: workloadProxy, special: runProxy, hidden: true},
		{name: workloadNullProxy, special: runNullProxy, hidden: true},
		{name: workloadSyncProxy, special: runSyncingProxy, hidden: true},
		{name: workloadFunction, special: runFunction, hidden: true},
		{name: workloadKARSide, special: runKARSide, hidden: true},
		{name: workloadKARNull, special: runKARNull, hidden: true},
		{name: workloadKARApp, special: runKARApp, hidden: true},
		{name: workloadCounted, special: runCounted, hidden: true},
		{name: workloadLoad, special: loadEntities, hidden: true},
		{name: workloadRecover, special: recoverEntities, hidden: true},
		{name: workloadPhase, special: runPhaseProcess, hidden: true},
	}
}

// newUpdateCaller returns a caller that updates random entities through the typed client.
func newUpdateCaller(ctx context.Context, e *environment, random *rand.Rand) operation {
	c := e.typed.With(ctx)
	return func() error {
		_, err := add.Call(c, e.keys[random.IntN(len(e.keys))], 1)
		return err
	}
}

// newReadCaller returns a caller that reads random entities.
func newReadCaller(ctx context.Context, e *environment, random *rand.Rand) operation {
	c := e.typed.With(ctx)
	return func() error {
		_, err := get.Call(c, e.keys[random.IntN(len(e.keys))], holdfast.None)
		return err
	}
}

// newSendCaller returns a caller that submits updates and does not wait for them.
func newSendCaller(ctx context.Context, e *environment, random *rand.Rand) operation {
	c := e.typed.With(ctx)
	return func() error {
		_, err := add.Submit(c, e.keys[random.IntN(len(e.keys))], 1)
		return err
	}
}

// newChainCaller returns a caller for the first link of a random chain. The last link
// answers.
func newChainCaller(ctx context.Context, e *environment, random *rand.Rand) operation {
	c := e.typed.With(ctx)
	return func() error {
		chain := random.IntN(len(e.app.chains))
		_, err := passOn.Call(c, e.app.chains[chain][0], hop{Chain: chain})
		return err
	}
}

func newHTTPCaller(ctx context.Context, e *environment, random *rand.Rand) operation {
	return newPostCaller(ctx, e.web, e.base, e.keys, "/add", http.StatusOK, random)
}

func newHTTPSendCaller(ctx context.Context, e *environment, random *rand.Rand) operation {
	return newPostCaller(ctx, e.web, e.base, e.keys, "/add/send", http.StatusAccepted, random)
}

// newPostCaller returns a caller that posts a 1 to random entities, or to the echo server.
func newPostCaller(ctx context.Context, web *http.Client, base string, keys []string, handler string, want int, random *rand.Rand) operation {
	base += "/v1/entities/tally/"
	body := []byte("1")
	return func() error {
		url := base + keys[random.IntN(len(keys))] + handler
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
		if err != nil {
			return err
		}
		request.Header.Set("Content-Type", "application/json")
		response, err := web.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		answer, err := io.ReadAll(response.Body)
		if err != nil {
			return err
		}
		if response.StatusCode != want {
			return fmt.Errorf("POST %s: %s: %.200s", url, response.Status, answer)
		}
		return nil
	}
}

// fill creates the entities.
func (w *workload) fill(ctx context.Context, e *environment) error {
	if w.machines {
		return fillDepots(ctx, e)
	}
	if w.lines > 0 {
		return fillOrders(ctx, e, w.lines)
	}
	c := e.typed.With(ctx)
	if err := fill(ctx, len(e.app.chains), func(i int) error {
		_, err := passOn.Call(c, e.app.chains[i][0], hop{Chain: i})
		return err
	}); err != nil {
		return err
	}
	return fill(ctx, len(e.keys), func(i int) error {
		_, err := add.Call(c, e.keys[i], 1)
		return err
	})
}

// sizes returns the numbers of entities and chains.
func (w *workload) sizes(keys int) (entities, chains int) {
	switch {
	case keys == 0 && w.keys > 0:
		keys = w.keys
	case keys == 0 && w.special != nil:
		keys = keysDefaultMany
	case keys == 0:
		keys = keysDefault
	}
	switch {
	case w.oneKey:
		return 1, 0
	case w.chain:
		return keys, max(1, keys/chainLinks)
	}
	return keys, 0
}

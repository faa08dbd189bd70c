//go:build linux

package main

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"runtime/debug"
	"sync"
	"time"

	"go.temporal.io/api/serviceerror"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/log"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
)

var temporalSystem = system{
	name: "temporal", peer: true, optional: true, chainsMax: 16,
	note:    "STAND-IN: the development server on a synced SQLite file, not a production cluster; chain above 16 callers runs only if --workloads names it",
	modules: []string{"go.temporal.io/sdk"},
	install: fromConda("temporalio-cli", "1.7.0", "temporal"), start: startTemporal, connect: connectTemporal, serve: serveTemporal,
}

var temporalPostgres = system{
	name: "temporal-postgres", peer: true, orders: true, cluster: true,
	note:    "the real server; its ratios are to holdfast-cluster",
	modules: []string{"go.temporal.io/sdk"},
	install: installPostgres, build: installTemporalServer, start: startTemporalServer, connect: connectTemporalWorker(temporalFulfil),
}

var temporalLocal = system{
	name: "temporal-local", peer: true, orders: true, cluster: true, only: []string{"order-workflow5"},
	note:    "LESS DURABLE: local activities, whose results are stored together at the end; its ratios are to holdfast-cluster",
	modules: []string{"go.temporal.io/sdk"},
	install: installPostgres, build: installTemporalServer, start: startTemporalServer, connect: connectTemporalWorker(temporalFulfilLocally),
}

const temporalQueue = "peers"

var temporalSettings = []string{
	"frontend.enableServerVersionCheck=false",
	"system.enableActivityEagerExecution=true",
	// No limit of the server holds the callers back.
	"history.maxInFlightUpdates=10000", "history.maxTotalUpdates=10000",
	"frontend.rps=100000", "frontend.namespaceRPS=100000", "frontend.namespaceCount=100000", "history.rps=100000", "matching.rps=100000",
	// One worker polls, and one partition spares its tasks the forwarding.
	"matching.numTaskqueueReadPartitions=1", "matching.numTaskqueueWritePartitions=1",
}

func startTemporal(ctx context.Context, s *site) error {
	command := []string{s.program, "server", "start-dev", "--headless", "--log-level", "error", "--ip", "127.0.0.1", "--port", port(s.addresses[0]),
		"--db-filename", filepath.Join(s.directory, "temporal.db"), "--sqlite-pragma", "journal_mode=WAL", "--sqlite-pragma", "synchronous=FULL"}
	for _, setting := range temporalSettings {
		command = append(command, "--dynamic-config-value", setting)
	}
	if err := s.launch(launcher.Config{Command: command, Environment: []string{"TEMPORAL_VERSION_CHECK_DISABLED=1"}}); err != nil {
		return err
	}
	if err := s.awaitPort(ctx, s.addresses[0]); err != nil {
		return err
	}
	err := s.await(ctx, func() error { // a worker ends if its namespace is missing
		c, err := dialTemporal(ctx, s.addresses[0], slog.New(slog.DiscardHandler))
		if err != nil {
			return err
		}
		defer c.Close()
		_, err = c.WorkflowService().DescribeNamespace(ctx, &workflowservice.DescribeNamespaceRequest{Namespace: client.DefaultNamespace})
		return err
	})
	if err != nil {
		return err
	}
	return s.startSelf(s.addresses[0])
}

func dialTemporal(ctx context.Context, address string, logger *slog.Logger) (client.Client, error) {
	return client.DialContext(ctx, client.Options{HostPort: address, Logger: log.NewStructuredLogger(logger)})
}

func serveTemporal(arguments []string) error {
	c, err := dialTemporal(context.Background(), arguments[0], warnings())
	if err != nil {
		return err
	}
	return newTemporalWorker(c).Run(nil)
}

// sizeTemporalCache makes room for all entities, so that none is replayed. The workers of a process share the cache.
var sizeTemporalCache = sync.OnceFunc(func() { worker.SetStickyWorkflowCacheSize(2 * callersMax * chainLinks) })

func newTemporalWorker(c client.Client) worker.Worker {
	sizeTemporalCache()
	pollers := worker.NewPollerBehaviorAutoscaling(worker.PollerBehaviorAutoscalingOptions{InitialNumberOfPollers: 16})
	w := worker.New(c, temporalQueue, worker.Options{
		WorkflowTaskPollerBehavior: pollers, ActivityTaskPollerBehavior: pollers, NexusTaskPollerBehavior: pollers, DeadlockDetectionTimeout: time.Minute,
	})
	w.RegisterWorkflow(temporalCounter)
	w.RegisterWorkflow(temporalFive)
	w.RegisterWorkflow(temporalChain)
	w.RegisterWorkflow(temporalOrder)
	w.RegisterWorkflow(temporalFulfil)
	w.RegisterWorkflow(temporalFulfilLocally)
	w.RegisterActivity(plusOne)
	w.RegisterActivity(advance)
	return w
}

// baton is the signal that passes along a chain.
type baton struct {
	At     hop
	Origin string // the workflow that gets the last value
}

// temporalCounter is an entity workflow: it takes updates and signals, and continues as new when its history is long.
func temporalCounter(ctx workflow.Context, value int64) error {
	err := workflow.SetUpdateHandler(ctx, "add", func(_ workflow.Context, n int64) (int64, error) {
		value += n
		return value, nil
	})
	err = errors.Join(err, workflow.SetQueryHandler(ctx, "value", func() (int64, error) { return value, nil }))
	batons := workflow.GetSignalChannel(ctx, "pass")
	for err == nil {
		err = workflow.Await(ctx, func() bool {
			return batons.Len() > 0 || workflow.GetInfo(ctx).GetContinueAsNewSuggested() && workflow.AllHandlersFinished(ctx)
		})
		var b baton
		if err != nil {
			break
		}
		if !batons.ReceiveAsync(&b) {
			return workflow.NewContinueAsNewError(ctx, temporalCounter, value)
		}
		value++
		if next, ok := b.At.next(); ok {
			err = workflow.SignalExternalWorkflow(ctx, next.key(), "", "pass", baton{next, b.Origin}).Get(ctx, nil)
		} else {
			err = workflow.SignalExternalWorkflow(ctx, b.Origin, "", "done", value).Get(ctx, nil)
		}
	}
	return err
}

func temporalChain(ctx workflow.Context, first hop) (value int64, err error) {
	b := baton{first, workflow.GetInfo(ctx).WorkflowExecution.ID}
	if err := workflow.SignalExternalWorkflow(ctx, first.key(), "", "pass", b).Get(ctx, nil); err != nil {
		return 0, err
	}
	workflow.GetSignalChannel(ctx, "done").Receive(ctx, &value)
	return value, nil
}

func temporalFive(ctx workflow.Context, n int64) (_ int64, err error) {
	ctx = workflow.WithStartToCloseTimeout(ctx, time.Minute)
	for i := 0; i < activities && err == nil; i++ {
		err = workflow.ExecuteActivity(ctx, plusOne, n).Get(ctx, &n)
	}
	return n, err
}

func connectTemporal(ctx context.Context, s *site) (*connection, error) {
	c, err := dialTemporal(ctx, s.addresses[0], slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	to := temporalCounters(c)
	to.warmAlone = true
	return to, nil
}

// connectTemporalWorker returns a function connect whose worker shares the callers' client, as an eager start requires.
func connectTemporalWorker(fulfil any) func(context.Context, *site) (*connection, error) {
	return func(ctx context.Context, s *site) (*connection, error) {
		c, err := dialTemporal(ctx, s.addresses[0], slog.New(slog.NewTextHandler(s.output, &slog.HandlerOptions{Level: slog.LevelWarn})))
		if err != nil {
			return nil, err
		}
		w := newTemporalWorker(c)
		if err := w.Start(); err != nil {
			c.Close()
			return nil, err
		}
		restore := spendTemporalMemory()
		to := temporalCounters(c)
		to.orders = connectTemporalOrders(c, fulfil)
		to.close = func() {
			w.Stop()
			c.Close()
			restore()
		}
		return to, nil
	}
}

// spendTemporalMemory lets the workers in this process trade memory for CPU. The next system must not pay for that, so
// call the result when they have stopped.
func spendTemporalMemory() (restore func()) {
	percent := debug.SetGCPercent(temporalGCPercent)
	return func() {
		worker.PurgeStickyWorkflowCache()
		debug.SetGCPercent(percent)
	}
}

func temporalCounters(c client.Client) *connection {
	return &connection{
		add: func(ctx context.Context, key string, n int64) (int64, error) { return temporalAdd(ctx, c, key, n) },
		workflow: func(ctx context.Context, id string, n int64) (int64, error) {
			return temporalRun[int64](ctx, c, id, temporalFive, n)
		},
		chain: func(ctx context.Context, name string) (int64, error) {
			return temporalRun[int64](ctx, c, "", temporalChain, hop{Chain: name})
		},
		close: c.Close,
	}
}

func temporalStart(id string) client.StartWorkflowOptions {
	return client.StartWorkflowOptions{ID: id, TaskQueue: temporalQueue, EnableEagerStart: true}
}

func temporalRun[Out any](ctx context.Context, c client.Client, id string, function, input any) (out Out, err error) {
	run, err := c.ExecuteWorkflow(ctx, temporalStart(id), function, input)
	if err == nil {
		err = run.Get(ctx, &out)
	}
	return out, err
}

func temporalAdd(ctx context.Context, c client.Client, key string, n int64) (value int64, err error) {
	if n == 0 {
		return temporalRead(ctx, c, key)
	}
	return temporalUpdate(ctx, c, key, "add", n)
}

func temporalUpdate(ctx context.Context, c client.Client, key, name string, input any) (value int64, err error) {
	handle, err := c.UpdateWorkflow(ctx, client.UpdateWorkflowOptions{
		WorkflowID: key, UpdateName: name, Args: []any{input}, WaitForStage: client.WorkflowUpdateStageCompleted,
	})
	if err == nil {
		err = handle.Get(ctx, &value)
	}
	return value, err
}

// temporalRead queries a counter, and starts a missing one. After an overload, queries fail until a task has been retried.
func temporalRead(ctx context.Context, c client.Client, key string) (value int64, err error) {
	for end := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		answer, err := c.QueryWorkflow(ctx, key, "", "value")
		if _, missing := errors.AsType[*serviceerror.NotFound](err); missing {
			if _, err = c.ExecuteWorkflow(ctx, client.StartWorkflowOptions{ID: key, TaskQueue: temporalQueue}, temporalCounter, int64(0)); err == nil {
				answer, err = c.QueryWorkflow(ctx, key, "", "value")
			}
		}
		if err == nil {
			err = answer.Get(&value)
		}
		if err == nil || ctx.Err() != nil || time.Now().After(end) {
			return value, err
		}
	}
}

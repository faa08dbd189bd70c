//go:build linux

package main

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/nexus-rpc/sdk-go/nexus"
	nexuspb "go.temporal.io/api/nexus/v1"
	"go.temporal.io/api/operatorservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/log"
	"go.temporal.io/sdk/temporalnexus"
	"go.temporal.io/sdk/workflow"

	"github.com/holdfast-io/holdfast/bench/internal/order"
)

var temporalNexus = system{
	name: "temporal-nexus", peer: true, orders: true, cluster: true, remote: true,
	note:    "temporal-postgres with Nexus between two namespaces; its ratios are to holdfast-remote",
	modules: []string{"go.temporal.io/sdk"},
	install: installPostgres, build: installTemporalServer, start: startTemporalNexus, connect: connectTemporalNexus,
}

// nexusService names the service, and its endpoint.
const nexusService = "orders"

// temporalNexusSettings adds to temporalServerSettings. README.md gives the reason for each setting.
var temporalNexusSettings = []string{
	"history.outboundProcessorMaxPollRPS=1000",
	"history.outboundQueue.hostScheduler.maxTaskRPS=100000",
	"history.outboundQueue.groupLimiter.concurrency=4096", "history.outboundQueue.groupLimiter.bufferSize=4096",
	"component.nexusoperations.request.timeout=1m", "component.callbacks.request.timeout=1m",
}

// touching is the input of the call.
type touching struct {
	Key string
	Now time.Time
}

var (
	// The server may repeat a request, so its id is that of the update.
	nexusTouch = nexus.NewSyncOperation("touch", func(ctx context.Context, t touching, o nexus.StartOperationOptions) (revision int64, err error) {
		handle, err := temporalnexus.GetClient(ctx).UpdateWorkflow(ctx, client.UpdateWorkflowOptions{
			UpdateID: o.RequestID, WorkflowID: t.Key, UpdateName: "touch", Args: []any{t.Now}, WaitForStage: client.WorkflowUpdateStageCompleted,
		})
		if err == nil {
			err = handle.Get(ctx, &revision)
		}
		return revision, err
	})

	nexusShip = temporalnexus.NewWorkflowRunOperation("ship", temporalShip,
		func(_ context.Context, _ order.Order, o nexus.StartOperationOptions) (client.StartWorkflowOptions, error) {
			return temporalStart(o.RequestID), nil
		})
)

func temporalShip(_ workflow.Context, o order.Order) (order.Order, error) { return o.Advance(), nil }

func temporalBuy(ctx workflow.Context, p purchase) (shipped order.Order, err error) {
	second := workflow.NewNexusClient(nexusService, nexusService)
	call := second.ExecuteOperation(ctx, nexusTouch, touching{Key: p.Key, Now: workflow.Now(ctx)}, workflow.NexusOperationOptions{})
	if err := call.Get(ctx, &p.Order.Revision); err != nil {
		return shipped, err
	}
	err = second.ExecuteOperation(ctx, nexusShip, p.Order, workflow.NexusOperationOptions{}).Get(ctx, &shipped)
	return shipped, err
}

// startTemporalNexus starts the server with a second namespace, and an endpoint that leads there.
func startTemporalNexus(ctx context.Context, s *site) error {
	if err := startTemporalServer(ctx, s); err != nil {
		return err
	}
	if err := s.await(ctx, func() error { return registerTemporalNamespace(ctx, s.addresses[0], secondApplication) }); err != nil {
		return err
	}

	c, err := dialTemporal(ctx, s.addresses[0], slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	defer c.Close()
	target := &nexuspb.EndpointTarget_Worker_{Worker: &nexuspb.EndpointTarget_Worker{Namespace: secondApplication, TaskQueue: temporalQueue}}
	endpoint := &nexuspb.EndpointSpec{Name: nexusService, Target: &nexuspb.EndpointTarget{Variant: target}}
	return s.await(ctx, func() error { // the server learns of the namespace within seconds
		_, err := c.OperatorService().CreateNexusEndpoint(ctx, &operatorservice.CreateNexusEndpointRequest{Spec: endpoint})
		return err
	})
}

// connectTemporalNexus starts a worker for each namespace. It places and checks the stored orders in the second.
func connectTemporalNexus(ctx context.Context, s *site) (*connection, error) {
	logger := slog.New(slog.NewTextHandler(s.output, &slog.HandlerOptions{Level: slog.LevelWarn}))
	first, err := dialTemporal(ctx, s.addresses[0], logger)
	if err != nil {
		return nil, err
	}
	second, err := client.DialContext(ctx, client.Options{HostPort: s.addresses[0], Namespace: secondApplication, Logger: log.NewStructuredLogger(logger)})
	if err != nil {
		first.Close()
		return nil, err
	}

	firstWorker, secondWorker := newTemporalWorker(first), newTemporalWorker(second)
	firstWorker.RegisterWorkflow(temporalBuy)
	secondWorker.RegisterWorkflow(temporalShip)
	service := nexus.NewService(nexusService)
	err = service.Register(nexusTouch, nexusShip)
	secondWorker.RegisterNexusService(service)

	restore := spendTemporalMemory()
	to := temporalCounters(second)
	to.close = func() {
		firstWorker.Stop()
		secondWorker.Stop()
		first.Close()
		second.Close()
		restore()
	}
	if err := errors.Join(err, firstWorker.Start(), secondWorker.Start()); err != nil {
		to.close()
		return nil, err
	}

	to.orders = connectTemporalOrders(second, temporalFulfil)
	to.orders.buy = func(ctx context.Context, id string, p purchase) (order.Order, error) {
		return temporalRun[order.Order](ctx, first, id, temporalBuy, p)
	}
	return to, nil
}

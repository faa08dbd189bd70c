package httpapi

import (
	"context"
	"net/http"
	"strconv"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// Cluster is a node of a cluster, as operators use it.
type Cluster interface {
	Status() answer.Cluster
	Pin(ctx context.Context, group int, node string) *msg.Error // without a node: unpin
	Drain(ctx context.Context, node string, drained bool) *msg.Error
	ClaimFiles(ctx context.Context) *msg.Error
	CheckFiles(ctx context.Context, options answer.FilesCheckOptions) (answer.FilesCheck, *msg.Error)
}

// noCluster is Config.Cluster of a single server.
func noCluster() (Cluster, *msg.Error) {
	return nil, msg.NotFound("this server is not a node of a cluster: nodes are started with --cluster")
}

func clusterRoutes() []route {
	planned := empty(http.StatusAccepted, "The nodes follow the change")
	full := []object{flagParameter("full", "Read each object whole, and not only its end")}
	return labelled(RouteOperator, []route{
		{row: operations.DescribeCluster, summary: "Return the nodes, log groups and moves of the cluster",
			anyQuery: true, gives: returns("The cluster as this node sees it", "Cluster"),
			serve: onCluster(func(_ call, node Cluster) (any, *msg.Error) { return node.Status(), nil })},
		{row: operations.ClaimFiles, summary: "Let this database, and no other, write and delete the objects in the bucket",
			gives: done, serve: onCluster(func(c call, node Cluster) (any, *msg.Error) { return nil, node.ClaimFiles(c.r.Context()) })},
		{row: operations.CheckFiles, summary: "Check that the bucket has every object that the cluster needs",
			takes: full, gives: returns("The lost objects", "FilesCheck"), serve: checkingFiles(false)},
		{row: operations.RepairFiles, summary: "Check the bucket, and upload lost objects from the caches of the nodes",
			takes: full, gives: returns("The lost and the repaired objects", "FilesCheck"), serve: checkingFiles(true)},
		{row: operations.MoveGroup, summary: "Move a log group to a node, and pin it there",
			takes: []object{required(queryParameter("node", nameSchema))}, gives: planned, serve: onCluster(moveGroup)},
		{row: operations.UnpinGroup, summary: "Let the cluster choose the owner of a log group",
			gives: planned, serve: onCluster(pinGroup)},
		{row: operations.DrainNode, summary: "Move all log groups away from a node",
			gives: planned, serve: draining(true)},
		{row: operations.UndrainNode, summary: "Let a drained node own log groups again",
			gives: planned, serve: draining(false)},
	})
}

func onCluster(serve func(call, Cluster) (any, *msg.Error)) serveFunc {
	return func(c call) (any, *msg.Error) {
		node, err := c.cluster()
		if err != nil {
			return nil, err
		}
		return serve(c, node)
	}
}

func checkingFiles(repair bool) serveFunc {
	return onCluster(func(c call, node Cluster) (any, *msg.Error) {
		full, err := boolean(c.values, "full")
		if err != nil {
			return nil, err
		}
		return node.CheckFiles(c.r.Context(), answer.FilesCheckOptions{Full: full, Repair: repair})
	})
}

func draining(drained bool) serveFunc {
	return onCluster(func(c call, node Cluster) (any, *msg.Error) {
		return nil, node.Drain(c.r.Context(), c.path.text(1), drained)
	})
}

func moveGroup(c call, node Cluster) (any, *msg.Error) {
	if !c.values.Has("node") {
		return nil, queryError("node", "", "want the id of a node")
	}
	return pinGroup(c, node)
}

// pinGroup pins a log group to the node in the query. Without one, it unpins it.
func pinGroup(c call, node Cluster) (any, *msg.Error) {
	number, err := strconv.Atoi(c.path.text(1))
	if err != nil {
		return nil, msg.Invalid("the log group is %q, want a number", c.path.text(1))
	}
	return nil, node.Pin(c.r.Context(), number, c.values.Get("node"))
}

//go:build integration

package query_test

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

func TestEachNodeOfAClusterShowsAllPartitions(t *testing.T) {
	fulltest.Drill(t)
	c := server.Config{Cluster: database.ForTest(t).URL(), Groups: 2, Partitions: 4}
	a, b := start(t, c), start(t, c)
	a.await("1, 1", func() any {
		return list(get[answer.Cluster](a, "/v1/cluster").Nodes, func(n answer.ClusterNode) []any { return []any{n.Groups} })
	})
	a.fill().checkAll()
	b.checkAll()
	b.want(b.sql("SELECT role FROM nodes"), "[[node] [node]]")
	b.want(b.bulk("workflows/terminate?is=retrying&until=0s"), "2 2 0")
}

func TestEachReplicaShowsAllPartitions(t *testing.T) {
	fulltest.Drill(t)
	var listeners []net.Listener
	var addresses []string
	for range 3 {
		l := livetest.Listen(t)
		listeners, addresses = append(listeners, l), append(addresses, l.Addr().String())
	}
	var replicas []*shop
	for n, l := range listeners {
		replicas = append(replicas, start(t, server.Config{
			DataDir: t.TempDir(), Partitions: 4, Replicas: strings.Join(addresses, ","), Advertise: addresses[n], Heartbeat: 200 * time.Millisecond,
			ListenForReplicas: func(context.Context, string, string) (net.Listener, error) { return l, nil },
		}))
	}
	replicas[0].fill()
	for _, s := range replicas {
		s.checkAll()
		s.want(s.sql("SELECT id FROM nodes ORDER BY 1"), "[[1] [2] [3]]")
		ask[any](s, "PUT /v1/topics/news/subscriptions/ash", `{"kind": "wallet", "key": "ash", "handler": "pay"}`)
		s.want(len(get[answer.Topic](s, "/v1/topics/news").Subscriptions), "1")
		ask[any](s, "DELETE /v1/topics/news", "")
		s.want(ask[answer.Schedule](s, "POST /v1/schedules/order/later/resume", "").Paused, "false")
	}
}

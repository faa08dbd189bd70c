//go:build integration

package server

import (
	"errors"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/postgres"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func TestNodeWaitsVisiblyForOneThatLacksTheConvertedFormat(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	t.Parallel()
	schema, err := database.NewSchema(t.Context(), database.ForTest(t).URL(), "mixed")
	if err != nil {
		t.Fatal(err)
	}
	old, err := postgres.Open(t.Context(), postgres.Config{URL: schema.URL, Partitions: 2, Groups: 2, Address: "127.0.0.1:1"})
	if err != nil {
		t.Fatal(err)
	}
	defer old.Close()
	conn, err := schema.Connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	_, beatErr := old.Beat(t.Context()) // without a session, it would count as killed
	_, err = conn.Exec(t.Context(), "UPDATE node SET format = $1", msg.FormatServedMin-1)
	if err := errors.Join(beatErr, err); err != nil {
		t.Fatal(err)
	}

	newer := startServer(t, Config{Cluster: schema.URL, KeepFormat: true})
	awaitListening(newer).awaitAnswer("/readyz", "waits for a newer data format")

	if err := old.Close(); err != nil {
		t.Fatal(err)
	}
	newer.waitReady().count("a", 1)
	wantFormat(t, []*runningServer{newer}, msg.FormatServedMin)
	endAll(t, newer)
}

func TestLeaderOfOldDataWaitsVisiblyForEachReplica(t *testing.T) {
	fulltest.Slow(t, "waits for elections in real time")
	t.Parallel()
	c := openReplicas(t, depotConfig(t, "replicas-format1"), readGolden(t, "testdata/releases/0.3.0/replicas-format1.txt"))
	servers := []*runningServer{startServer(t, c[0]), startServer(t, c[1])}

	awaitListening(servers[0]).awaitAnswer("/v1/replicas", "may not know format 8")

	servers = append(servers, startServer(t, c[2]).waitReady())
	servers[0].awaitAnswer("/readyz", `"ready"`)
	wantFormat(t, servers, msg.FormatNewest)
	endAll(t, servers...)
}

func awaitListening(r *runningServer) *runningServer {
	livetest.Eventually(r.t, "the server listens", func() bool { return r.Addr() != "" })
	return r
}

func TestRecordOfANewerVersionCallsForAnUpgradeAndNoReplacement(t *testing.T) {
	err := new(replicaBackend).explain(errors.Join(host.ErrCorrupt, msg.ErrUnknownField))
	if !errors.Is(err, ErrIncompatible) || errors.Is(err, ErrCorrupt) {
		t.Errorf("got %v, want only ErrIncompatible", err)
	}
}

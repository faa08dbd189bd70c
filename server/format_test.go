//go:build integration

package server

import (
	"errors"
	"log/slog"
	"net/http"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/frontend/remote/pool"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// raising is a Frontend that only declares format 2.
type raising struct{ http.Handler }

type raisingProgram struct{ noProgram }

func (raisingProgram) Describe() program.Description { return program.Description{Reader: 2} }

func (raising) Path() string                                               { return "/raising" }
func (raising) Program() program.Program                                   { return raisingProgram{} }
func (r raising) Renew() Frontend                                          { return r }
func (raising) Open(pool.Door, *slog.Logger)                               {}
func (raising) Close()                                                     {}
func (raising) Joined(host.Cluster)                                        {}
func (raising) Beat(*host.Directory)                                       {}
func (raising) GroupOpened(uint16, msg.Epoch, map[msg.Partition]msg.Index) {}
func (raising) GroupStopped(uint16, msg.Epoch)                             {}

func raised(c Config) Config {
	c.Frontends = []Frontend{raising{}}
	return c
}

func TestNodeWithANewerFormatWaitsVisiblyForOlderOnes(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	t.Parallel()
	c := Config{Cluster: database.ForTest(t).URL(), Partitions: 2, Groups: 2}
	conn, err := pgx.Connect(t.Context(), c.Cluster)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	// With tables of files, a new cluster would begin with the newest format.
	if _, err := conn.Exec(t.Context(), "CREATE SCHEMA holdfast; CREATE TYPE holdfast.store_slice AS ENUM ()"); err != nil {
		t.Fatal(err)
	}
	old := startServer(t, c).waitReady()
	if _, err := conn.Exec(t.Context(), "UPDATE holdfast.node SET format = 1"); err != nil {
		t.Fatal(err)
	}
	newer := startServer(t, raised(c))
	awaitListening(newer).awaitAnswer("/readyz", "waits for a newer data format")
	old.count("a", 1)
	endAll(t, old)
	newer.waitReady().count("a", 2)
	endAll(t, newer)
}

func TestLeaderWithANewerFormatWaitsVisiblyForEachReplica(t *testing.T) {
	fulltest.Slow(t, "waits for elections in real time")
	t.Parallel()
	c := replicaConfigs(t)
	servers := startAll(t, []Config{raised(c[0]), raised(c[1])})
	servers[0].awaitAnswer("/v1/replicas", "may not know format 2")
	servers = append(servers, startServer(t, raised(c[2])).waitReady())
	servers[0].awaitAnswer("/readyz", `"ready"`)
	servers[0].count("a", 1)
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

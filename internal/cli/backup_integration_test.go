//go:build integration

package cli

import (
	"context"
	"encoding/json"
	"net"
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

func TestEachReplicaServesTheSameBackup(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	var listeners []net.Listener
	var peers, addresses []string
	for range 3 {
		l := livetest.Listen(t)
		listeners, peers = append(listeners, l), append(peers, l.Addr().String())
	}
	var stops []func()
	for i, l := range listeners {
		address, stop := serveTally(t, server.Config{
			DataDir: t.TempDir(), Replicas: strings.Join(peers, ","), Advertise: peers[i],
			ListenForReplicas: func(context.Context, string, string) (net.Listener, error) { return l, nil },
		})
		addresses, stops = append(addresses, address), append(stops, stop)
	}
	to, restored := t.TempDir(), t.TempDir()
	addAndBackUp := func(address string) {
		wantBackupOutput(t, address, 0, "", "call", "tally", "a", "add", "100", "--timeout", "2m")
		wantBackupOutput(t, address, 0, "verified", "backup", "--to", to, "--timeout", "2m")
	}
	for _, address := range addresses {
		addAndBackUp(address)
	}
	var status struct{ Leader int }
	_ = json.Unmarshal([]byte(wantBackupOutput(t, addresses[0], 0, "leader", "replicas", "--json")), &status)
	stops[max(status.Leader, 1)-1]()
	addAndBackUp(strings.Join(addresses, ","))
	wantBackupOutput(t, "", 0, "", "restore", "--from", to, "--data", restored, "--activate")
	address, _ := serveTally(t, server.Config{DataDir: restored})
	wantBackupOutput(t, address, 0, "401", "call", "tally", "a", "add", "1")
}

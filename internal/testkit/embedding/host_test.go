//go:build integration

package embedding

import (
	"fmt"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/memory"
	"github.com/holdfast-io/holdfast/server"
)

func TestServerRunsOnAStoreWithTheZeroConfig(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.store = memory.New(memory.Config{})
		r.start(appOf(countsDebits))

		equal(t, must(debit.Call(r.c, "w", "")), 1)
	})
}

func TestHostWithoutAPartitionIsRefused(t *testing.T) {
	for _, identity := range []host.Identity{{Partitions: -1}, {Partitions: 2, Groups: 4, Group: 3}} {
		empty := must(memory.New(memory.Config{Identity: identity}).Open())

		_, err := server.New(server.Config{App: appOf(countsDebits), Listen: server.ListenOff, Host: empty})

		matches(t, fmt.Sprint(err), "Config.Host owns no partition")
	}
}

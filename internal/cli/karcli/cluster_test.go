//go:build integration

package karcli_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ballasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: in a cluster, too, each invocation takes effect once, and no actor is active in two
// processes. Method: the drill, with three nodes on PostgreSQL. The application locks a file for
// each active actor, and the kernel releases the locks of a killed process.

func TestClusterDrill(t *testing.T) {
	fulltest.Drill(t)
	d := newDrill(t)
	d.tiny = true
	db := database.ForTest(t)
	var nodes []*supervised
	var addresses []string
	for n := range 3 {
		addresses = append(addresses, livetest.FreeAddress(t))
		nodes = append(nodes, d.supervise(fmt.Sprint("node", n), launcher.Config{
			Command: launcher.Self("serve", ballasttest.Flag, "--cluster", db.URL(), "--listen", addresses[n], "--partitions", "12", "--groups", "6")}))
	}
	d.address, d.locks = strings.Join(addresses[:2], ","), t.TempDir() // processes learn the third
	d.startReplicas(3, "Counter", os.Args[0])
	d.runWith(4, func() {
		victims := []string{"node", "application", "leaving node", "sidecar", "paused node", "both", "database"}
		for n, end := 0, time.Now().Add(*killFor); n < len(victims) || time.Now().Before(end); n++ {
			d.waitProgress()
			d.disturb(victims[n%len(victims)], nodes[rand.IntN(len(nodes))], db)
		}
		d.waitProgress()
	})
	if twice, _ := filepath.Glob(filepath.Join(d.locks, "*.twice")); len(twice) > 0 {
		t.Errorf("actors were active in two processes: %v", twice)
	}
}

// waitProgress waits until the callers have made some more invocations.
func (d *drill) waitProgress() {
	for range 5 + rand.IntN(20) {
		before := d.invocations.Load()
		livetest.Eventually(d.t, "the callers get answers", func() bool { return d.invocations.Load() > before+10 })
	}
}

// disturb kills a victim, or lets a node leave or pause. A pause lasts until the callers get
// answers without the node.
func (d *drill) disturb(victim string, node *supervised, db *database.Server) {
	d.kills[victim]++
	switch victim {
	case "node":
		node.kill()
	case "database":
		db.Kill()
		if err := db.Start(d.t.Context()); err != nil {
			d.t.Error(err)
		}
	case "leaving node":
		node.signal(syscall.SIGTERM)
	case "paused node":
		node.signal(syscall.SIGSTOP)
		defer node.signal(syscall.SIGCONT)
		d.waitProgress()
	default:
		d.killReplica(victim)
	}
}

func (k *supervised) signal(s syscall.Signal) {
	k.mu.Lock()
	defer k.mu.Unlock()
	select {
	case <-k.process.Exited():
	default:
		_ = syscall.Kill(k.process.Pid(), s)
	}
}

// instances holds a locked file for each actor that is active in this process.
type instances struct {
	dir   string // empty: no locks
	files sync.Map
}

// note follows an activation or a deactivation. It leaves a file if another process has the actor.
func (i *instances) note(method, id string) {
	if f, ok := i.files.LoadAndDelete(id); ok {
		_ = f.(*os.File).Close()
	}
	if i.dir == "" || method != http.MethodGet {
		return
	}
	f, err := os.Create(filepath.Join(i.dir, id))
	if err != nil {
		panic(err)
	}
	i.files.Store(id, f)
	if syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) != nil {
		_ = os.WriteFile(f.Name()+".twice", nil, 0o600)
	}
}

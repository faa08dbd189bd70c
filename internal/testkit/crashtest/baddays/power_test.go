//go:build integration

package baddays_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ballasttest"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/bucket"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/child"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: a power cut of a whole cluster loses nothing that was acknowledged, and nothing counts twice. Method: three
// nodes with the least memory are killed under load, while their PostgreSQL loses all that it has not synced.

const (
	powerVariable = "HOLDFAST_TEST_POWER" // makes the process serve powerApp
	ticksOfRound  = 300                   // at least, before and after the middle of a round
)

func TestPowerCutsLoseAndRepeatNothing(t *testing.T) {
	t.Parallel()
	newPowerDrill(t, machines{}).run()
}

// TestPowerCutsLoseNothingWithFilesInABucket leaves the caches as a disk may: files are empty, short, or zeros. The bucket
// keeps its power.
func TestPowerCutsLoseNothingWithFilesInABucket(t *testing.T) {
	t.Parallel()
	skipUnlessNamed(t)
	s3Server, damaged := bucket.ForTest(t), 0
	proxy := s3Server.Proxy(t)
	proxy.SetDelay(30 * time.Millisecond)
	d := newPowerDrill(t, machines{
		environment: proxy.Env(),
		flags: func(dir string) []string {
			return []string{"--files", s3Server.Address("power"), "--files-keep", "1h", "--files-cache", dir}
		},
		damage: func(dir string) {
			names, _ := filepath.Glob(filepath.Join(dir, "*", "[0-9a-f]*")) // the pattern is valid
			for _, name := range names {
				content, err := os.ReadFile(name)
				damaged++
				must(t, errors.Join(err, os.WriteFile(name, [][]byte{nil, content[:len(content)/2], make([]byte, len(content))}[damaged%3], 0o600)))
			}
		},
	})
	d.run()
	first := &node{Server: d.nodes[0].Server, t: t}
	awaitText(t, `"state":"active","keep_ms":3600000,"in_database":0,"in_bucket":`, func() string { return first.ask(patience, "GET", "cluster", "") })
	if damaged == 0 {
		t.Error("no cache had a file at a cut")
	}
}

// TestPowerCutWithoutFsyncIsFoundToLoseTicks is the control. After a mere kill it would find no loss.
func TestPowerCutWithoutFsyncIsFoundToLoseTicks(t *testing.T) {
	t.Parallel()
	d := newPowerDrill(t, machines{})
	d.cutUnderLoad(`ALTER SYSTEM SET fsync = off`, `SELECT pg_reload_conf()`)
	d.powerOn()
	err := d.audit()
	if !errors.Is(err, errLost) {
		t.Fatalf("got %v, want %v", err, errLost)
	}
	t.Logf("as expected:\n%v", err)
}

// machines describes the nodes of a variant of the drill. Each node has a directory that outlasts the cuts.
type machines struct {
	flags       func(dir string) []string // nil, or returns more flags of serve
	environment []string
	damage      func(dir string) // nil, or is called for each node after each cut
}

type powerDrill struct {
	machines
	t        *testing.T
	database *database.Server
	nodes    [3]struct {
		*child.Server
		log child.Log
	}
	addresses, peers, dirs []string
	ledger                 ledger
	cuts                   int
	takeover               atomic.Bool // a node has found one from before the last cut dead
}

func skipUnlessNamed(t *testing.T) {
	t.Helper()
	if !fulltest.Named("PowerCut") {
		t.Skip("it restarts a cluster many times: -run PowerCut runs it")
	}
}

// newPowerDrill starts the database and the nodes.
func newPowerDrill(t *testing.T, m machines) *powerDrill {
	t.Helper()
	skipUnlessNamed(t)
	d := &powerDrill{machines: m, t: t, database: database.VolatileForTest(t)}
	for range d.nodes {
		d.addresses, d.peers = append(d.addresses, livetest.FreeAddress(t)), append(d.peers, livetest.FreeAddress(t))
		d.dirs = append(d.dirs, t.TempDir())
	}
	t.Cleanup(func() {
		d.killNodes()
		for i := 0; t.Failed() && i < len(d.nodes); i++ {
			t.Logf("log of node %d:\n%s", i, &d.nodes[i].log)
		}
	})
	d.startNodes()
	d.awaitNodes()
	return d
}

// run cuts the power once in each round. Every second round has a checkpoint of the database, so that recovery
// depends on the files of its tables. The others cut the power again while the nodes take over the log groups.
// The short form has one round, of either kind.
func (d *powerDrill) run() {
	first := fulltest.Sample(d.t, 1, []int{0, 1})[0]
	rounds := fulltest.Count(1, 3)
	for round, end := first, time.Now().Add(*killFor); round < first+rounds || time.Now().Before(end); round++ {
		if round%2 == 0 {
			d.cutUnderLoad(`CHECKPOINT`)
		} else {
			d.cutUnderLoad()
			d.powerOn()
			livetest.Eventually(d.t, "a takeover begins", d.takeover.Load)
			d.cutSoon()
		}
		d.powerOn()
		must(d.t, d.audit())
	}
}

func (d *powerDrill) startNodes() {
	for i := range d.nodes {
		command := launcher.Self("serve", ballasttest.Flag, "--cluster", d.database.URL(), "--partitions", "6", "--groups", "3",
			"--listen", d.addresses[i], "--advertise", d.peers[i], "--log-format", "json")
		if d.flags != nil {
			command = append(command, d.flags(d.dirs[i])...)
		}
		var err error
		d.nodes[i].Server, err = child.Start(child.Config{
			Command: command, Environment: append(d.environment, powerVariable+"=1"), Log: &d.nodes[i].log,
			Message: func(message string) {
				if strings.HasPrefix(message, "node is dead") {
					d.takeover.Store(true)
				}
			},
		})
		must(d.t, err)
	}
}

func (d *powerDrill) awaitNodes() {
	for i := range d.nodes {
		must(d.t, d.nodes[i].Wait(d.t.Context()))
	}
}

// killNodes signals all nodes before it waits for one.
func (d *powerDrill) killNodes() {
	var running []*child.Server
	for i := range d.nodes {
		if n := d.nodes[i].Server; n != nil && n.Running() {
			_ = syscall.Kill(n.Pid(), syscall.SIGKILL) // it may have ended
			running = append(running, n)
		}
	}
	for _, n := range running {
		<-n.Exited()
	}
}

func (d *powerDrill) powerOn() {
	d.takeover.Store(false)
	must(d.t, d.database.Start(d.t.Context()))
	d.startNodes()
}

// cutSoon cuts the power at a random moment.
func (d *powerDrill) cutSoon() {
	time.Sleep(rand.N(500 * time.Millisecond))
	for i := range d.nodes {
		if !d.nodes[i].Running() {
			d.t.Fatalf("node %d has ended by itself: %v", i, d.nodes[i].Err())
		}
	}
	files, err := d.database.CutPower(d.killNodes)
	must(d.t, err)
	for i := 0; d.damage != nil && i < len(d.dirs); i++ {
		d.damage(d.dirs[i])
	}
	d.cuts++
	d.t.Logf("cut %d after %d acknowledged ticks: %d files of the database have lost writes", d.cuts, d.ledger.total.Load(), files)
}

// cutUnderLoad runs statements in the middle of a round, when rows have left memory and were loaded, and a compaction
// has replaced a part of the logs by files. The cut comes while another compaction writes and publishes files.
func (d *powerDrill) cutUnderLoad(statements ...string) {
	ctx, cancel := context.WithCancel(d.t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer cancel()
	clients.Go(func() {
		if err := d.ledger.load(d.client(ctx)); err != nil {
			d.t.Error(err)
		}
	})
	first, trimmed := &node{Server: d.nodes[0].Server, t: d.t}, d.trimmedFrames()
	d.awaitTicks()
	ballasttest.Prove(d.t, d.addresses...)
	awaitText(d.t, "status 200", func() string { return first.ask(patience, "POST", "compact", "") })
	if got := d.trimmedFrames(); got <= trimmed {
		d.t.Fatalf("after a compaction: got %d trimmed frames, want more than %d", got, trimmed)
	}
	for _, statement := range statements {
		run(d.t, d.database.URL(), statement)
	}
	d.awaitTicks()
	clients.Go(func() { first.ask(patience, "POST", "compact", "") })
	d.cutSoon()
}

func (d *powerDrill) trimmedFrames() (frames int64) {
	conn, err := pgx.Connect(d.t.Context(), d.database.URL())
	must(d.t, err)
	defer conn.Close(d.t.Context())
	must(d.t, conn.QueryRow(d.t.Context(), `SELECT sum(oldest - 1) FROM holdfast.log_group`).Scan(&frames))
	return frames
}

func (d *powerDrill) awaitTicks() {
	want := d.ledger.total.Load() + ticksOfRound
	livetest.Eventually(d.t, "more ticks are acknowledged", func() bool { return d.ledger.total.Load() >= want })
}

func (d *powerDrill) client(ctx context.Context) *holdfast.ClientContext {
	return holdfast.Dial(strings.Join(d.addresses, ",")).With(ctx)
}

func (d *powerDrill) audit() error {
	d.awaitNodes()
	ctx, cancel := context.WithTimeout(d.t.Context(), patience)
	defer cancel()
	return d.ledger.audit(d.client(ctx))
}

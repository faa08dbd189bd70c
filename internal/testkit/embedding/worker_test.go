//go:build integration

package embedding

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: keys and AtMostOnce hold with real workers that are killed. Method: each worker is a process of this test, and its
// activity calls a partner in the test, which notes the caller and can keep it waiting.

// partnerVariable makes a process a worker. It has the URL that its activity calls.
const partnerVariable = "EMBEDDING_TEST_PARTNER"

func TestMain(m *testing.M) {
	if os.Getenv(partnerVariable) != "" {
		server.Main(keyedApp())
		return
	}
	if os.Getenv(mortalVariable) != "" {
		server.Main(mortalApp())
		return
	}
	m.Run()
}

// keyedApp has a workflow whose input is a key, and whose result is the name of a worker. The runs of places use an ordinary activity.
func keyedApp() *holdfast.App {
	locate := holdfast.NewActivity[string, string]("locate")
	return holdfast.NewApp("test", work.Handle(callPartner, holdfast.Pool("p"), holdfast.AtMostOnce()), locate.Handle(callPartner, holdfast.Pool("p")),
		job.Handle(func(ctx flow, key string) (string, error) {
			if strings.HasPrefix(ctx.ID(), "place-") {
				return locate.Call(ctx, ctx.ID(), holdfast.WorkerKey(key))
			}
			if ctx.ID() == "inner" {
				return "", nil
			}
			return work.Call(ctx, ctx.ID(), holdfast.WorkerKey(key))
		}))
}

func callPartner(ctx context.Context, id string) (string, error) {
	response, err := http.DefaultClient.Do(must(http.NewRequestWithContext(ctx, http.MethodPost, os.Getenv(partnerVariable)+"/"+id, nil)))
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if id == "slow-one" { // Its server is stopping by now, and must still run workflows.
		if _, err := job.Call(holdfast.ClientFrom(ctx), "inner", ""); err != nil {
			return "", err
		}
	}
	name, err := io.ReadAll(response.Body)
	return string(name), err
}

// fleet has three workers with one slot each, and their partner.
type fleet struct {
	t       *testing.T
	kill    map[string]func()
	called  sync.Map      // the IDs of the runs
	release chan struct{} // ends the calls of the runs whose IDs begin with "slow"
}

func (f *fleet) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	worker, id, _ := strings.Cut(r.URL.Path[1:], "/")
	if earlier, again := f.called.LoadOrStore(id, worker); again {
		f.t.Errorf("%s has run on %s, and again on %s", id, earlier, worker)
	}
	if strings.HasPrefix(id, "slow") {
		select {
		case <-f.release:
		case <-r.Context().Done():
		}
	}
	fmt.Fprint(w, worker)
}

func newFleet(t *testing.T, nodes ...*rig) *fleet {
	f := &fleet{t: t, kill: map[string]func(){}, release: make(chan struct{})}
	partner := livetest.NewUnstartedServer(t, f)
	partner.Start()
	t.Cleanup(partner.Close)
	for _, name := range []string{"a", "b", "c"} {
		worker := exec.CommandContext(t.Context(), must(os.Executable()), "work", "--pool", "p", "--slots", "1", "--server", nodes[0].Addr())
		worker.Env = append(os.Environ(), partnerVariable+"="+partner.URL+"/"+name)
		_, kill, err := livetest.Spawn(worker)
		f.kill[name] = must(kill, err)
		t.Cleanup(kill)
	}
	for _, r := range nodes {
		r.awaitPools(`(?m)^p +3 +3 `)
	}
	return f
}

func (r *rig) awaitPools(pattern string) {
	r.t.Helper()
	livetest.Eventually(r.t, pattern, func() bool { return regexp.MustCompile(pattern).MatchString(r.command("pools")) })
}

// places returns the worker of each key. There are so many that each worker has one.
func places(r *rig, round string) (workers []string) {
	for key := range 48 {
		workers = append(workers, codeOf(job.Call(r.c, fmt.Sprint("place-", round, key), fmt.Sprint(key))))
	}
	return workers
}

// occupy fills the slot of a key's worker, and lets another run wait for it.
func (f *fleet) occupy(r *rig, key int, name string) {
	must(job.Submit(r.c, "slow-"+name, fmt.Sprint(key)))
	livetest.Eventually(f.t, "the call of "+name, func() bool {
		_, called := f.called.Load("slow-" + name)
		return called
	})
	must(job.Submit(r.c, "behind-"+name, fmt.Sprint(key)))
	r.awaitPools("because of their keys: 1")
}

// check kills a busy worker. Then it replaces the server of another busy one.
func (f *fleet) check(r *rig, replace func() *rig) {
	t := f.t
	first := places(r, "first")
	equal(t, fmt.Sprint(places(r, "second")), fmt.Sprint(first))

	ofA := slices.Index(first, "a")
	ofB := slices.Index(first, "b")
	f.occupy(r, ofA, "a")
	equal(t, codeOf(job.Call(r.c, "beside", fmt.Sprint(ofB))), "b")
	f.kill["a"]()
	is(t, errorOf(job.Result(r.c, "slow-a")), holdfast.ErrOutcomeUnknown)
	heir := codeOf(job.Result(r.c, "behind-a"))
	moved := places(r, "third")
	equal(t, heir, moved[ofA])
	for key, worker := range first {
		matches(t, moved[key], map[string]string{"a": "^[bc]$", "b": "^b$", "c": "^c$"}[worker])
	}

	f.occupy(r, ofB, "b")
	r = replace()
	close(f.release)
	equal(t, codeOf(job.Result(r.c, "slow-b")), "b")
	equal(t, codeOf(job.Result(r.c, "behind-b")), "b")
	equal(t, fmt.Sprint(places(r, "fourth")), fmt.Sprint(moved))
}

func TestKilledWorkerRepeatsNothingAndLosesItsKeys(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	address := livetest.FreeAddress(t)
	options := []server.Option{inDirectory(t.TempDir()), func(c *server.Config) {
		c.Listen = address
		c.ShutdownTimeout = 10 * time.Second // the stop waits in vain for the busy worker
	}}
	r := newRig(t).start(keyedApp(), options...)
	newFleet(t, r).check(r, func() *rig {
		r.stop()
		return r.start(keyedApp(), options...)
	})
}

func TestStoppingServerStoresTheOutcomeOfAWorker(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	checkOutcomeAfterStop(t, inDirectory(t.TempDir()))
}

func TestLastNodeOfAClusterStoresTheOutcomeOfAWorker(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	checkOutcomeAfterStop(t, inNewCluster(t))
}

// checkOutcomeAfterStop stops a server while a worker is busy. The next server finds no worker.
func checkOutcomeAfterStop(t *testing.T, data server.Option) {
	r := newRig(t).start(keyedApp(), data, onLoopback, func(c *server.Config) { c.ShutdownTimeout = time.Minute })
	f := newFleet(t, r)
	f.occupy(r, 0, "one")
	time.AfterFunc(2*time.Second, func() { close(f.release) })
	r.stop()
	for _, kill := range f.kill {
		kill()
	}
	r.start(new(bank).app(callsWorkWithID), data)
	matches(t, codeOf(job.Result(r.c, "slow-one")), "^[abc]$")
	equal(t, codeOf(job.Result(r.c, "behind-one")), "behind-one")
}

var callsWorkWithID = job.Handle(func(ctx flow, _ string) (string, error) { return work.Call(ctx, ctx.ID()) })

func inNewCluster(t *testing.T) server.Option {
	url := database.ForTest(t).URL()
	return func(c *server.Config) {
		c.Cluster = url
		c.Groups = 4
		c.Partitions = 8
	}
}

func TestKilledWorkerOfAClusterRepeatsNothingAndLosesItsKeys(t *testing.T) {
	fulltest.Drill(t)
	t.Parallel()
	inCluster := inNewCluster(t)
	leaving := newRig(t).start(keyedApp(), inCluster, onLoopback)
	staying := newRig(t).start(keyedApp(), inCluster, onLoopback)
	newFleet(t, staying, leaving).check(leaving, func() *rig {
		leaving.stop()
		return staying
	})
}

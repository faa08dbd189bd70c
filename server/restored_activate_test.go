//go:build integration

package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/postgres"
	"github.com/holdfast-io/holdfast/host/raft"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/node"
	"github.com/holdfast-io/holdfast/internal/store/backup"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: restored data can be read, and does nothing until it is activated. Method: a backup of a shop with a charge
// and a post that are due. The original then makes both, and real servers start on the copy.

var (
	billFlow   = holdfast.NewWorkflow[string, string]("bill")
	billStage  = holdfast.NewQuery[holdfast.Void, string](billFlow, "stage")
	billCharge = holdfast.NewActivity[string, string]("charge")
	billAudit  = holdfast.NewWorkflow[string, string]("audit")
	billTopic  = holdfast.NewTopic[string]("billed")
	billQueue  = holdfast.NewQueue("bank")
)

// billingRig counts the effects of all servers of a shop.
type billingRig struct {
	*testing.T
	backedUp       chan struct{} // the original's effects wait for it
	charges, posts atomic.Int32
	audits         atomic.Int32
	receiver       string
}

func newBillingRig(t *testing.T) *billingRig {
	t.Parallel()
	r := &billingRig{T: t, backedUp: make(chan struct{})}
	receiver := livetest.NewUnstartedServer(t, http.HandlerFunc(func(_ http.ResponseWriter, request *http.Request) {
		r.takeEffect(request.Context(), &r.posts)
	}))
	receiver.Start()
	t.Cleanup(receiver.Close)
	r.receiver = receiver.URL
	return r
}

func (r *billingRig) takeEffect(ctx context.Context, count *atomic.Int32) {
	select {
	case <-r.backedUp:
		count.Add(1)
	case <-ctx.Done():
	}
}

func (r *billingRig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *billingRig) parts() holdfast.Parts {
	return holdfast.Parts{
		billFlow.Handle(func(ctx *holdfast.WorkflowContext, customer string) (string, error) {
			billStage.Answer(ctx, func(holdfast.Void) (string, error) { return "billing " + customer, nil })
			billTopic.Publish(ctx, customer, "billed")
			if err := ctx.Sleep(50 * time.Millisecond); err != nil {
				return "", err
			}
			return billCharge.Call(ctx, customer)
		}),
		billCharge.Handle(func(ctx context.Context, customer string) (string, error) {
			r.takeEffect(ctx, &r.charges)
			return customer, ctx.Err()
		}),
		billQueue.Options(holdfast.QueueOptions{}),
		add.Handle(func(ctx *holdfast.UpdateContext[tally], n int64) (int64, error) {
			ctx.State.N += n
			return ctx.State.N, nil
		}),
		get.Handle(holdfast.NoInput(func(ctx *holdfast.ReadContext[tally]) (int64, error) { return ctx.State.N, nil })),
	}
}

// startCopy starts a newer program, whose schedule is due as soon as it is declared.
func (r *billingRig) startCopy(c Config, prepare ...func(*Server)) *runningServer {
	audit := billAudit.Handle(func(*holdfast.WorkflowContext, string) (string, error) {
		r.audits.Add(1)
		return "", nil
	})
	c.App = holdfast.NewApp("shop", r.parts(), audit.Schedule("soon", holdfast.After(time.Millisecond), ""))
	c.AllowedURLs = []string{r.receiver}
	return startServer(r.T, c, prepare...).waitReady()
}

// outrun calls backUp while the original has its charge and its post ahead, and stops the original after both.
func (r *billingRig) outrun(c Config, backUp func(*runningServer)) {
	c.App, c.AllowedURLs = holdfast.NewApp("shop", r.parts()), []string{r.receiver}
	s := startServer(r.T, c).waitReady()
	s.expect("POST", "/v1/entities/tally/a/add", "7", http.StatusOK, "7")
	s.expect("PUT", "/v1/topics/billed/subscriptions/crm", `{"url":"`+r.receiver+`"}`, http.StatusNoContent, "")
	_, err := billFlow.Submit(s.Client().With(r.Context()), "ada", "ada")
	r.must(err)
	s.expect("POST", "/v1/workflows/bill/ada/queries/stage", "", http.StatusOK, `"billing ada"`)

	backUp(s)
	close(r.backedUp)
	r.awaitEffects(1)
	endAll(r.T, s)
}

// backUp returns an archive or a follower that the original has outrun.
func (r *billingRig) backUp(follow bool) (dir string) {
	r.outrun(Config{DataDir: r.TempDir(), Partitions: 4}, func(s *runningServer) {
		dir = (&sinkRig{t: r.T, runningServer: s}).backUp(follow)
	})
	return dir
}

func (r *billingRig) restore(from, to string, activate bool) Config {
	_, err := (&backup.Restore{From: backup.Location{Name: from}, Dir: to, Activate: activate}).Run(r.Context())
	r.must(err)
	return Config{DataDir: to}
}

// dump returns the configuration of a pg_dump copy, which the original has outrun, and which is marked.
func (r *billingRig) dump(activate bool) Config {
	fulltest.Slow(r.T, "starts real databases")
	db := database.ForTest(r.T)
	var dump []byte
	r.outrun(Config{Cluster: db.URL(), Partitions: 4, Groups: 2}, func(*runningServer) {
		var err error
		dump, err = db.Dump("holdfast")
		r.must(err)
	})

	c := Config{Cluster: restoreSchema(r.T, dump).URL()}
	_, err := (&RestoreMark{Cluster: c.Cluster, Activate: activate}).Run(r.Context())
	r.must(err)
	return c
}

func (r *billingRig) awaitEffects(each int32) {
	r.Helper()
	livetest.Eventually(r.T, "the charge and the post", func() bool { return r.charges.Load() >= each && r.posts.Load() >= each })
}

func (r *billingRig) overview(s *runningServer) (o answer.Overview) {
	r.Helper()
	_, text := s.ask("GET", "/v1/overview", "")
	r.must(json.Unmarshal([]byte(text), &o))
	return o
}

// wantHeld checks that some servers read, refuse changes, and have done nothing.
func (r *billingRig) wantHeld(servers ...*runningServer) {
	r.Helper()
	for _, s := range servers {
		if status := s.awaitAnswer("/readyz", "holdfast activate"); status != http.StatusServiceUnavailable {
			r.Errorf("/readyz: got %d, want 503", status)
		}
		s.expect("GET", "/healthz", "", http.StatusOK, "")
		s.awaitAnswer("/metrics", "\nholdfast_held 1\n")
		records := r.overview(s).Counters.Records

		s.expect("POST", "/v1/entities/tally/a/get", "", http.StatusOK, "7")
		s.expect("POST", "/v1/workflows/bill/ada/queries/stage", "", http.StatusOK, `"billing ada"`)
		for _, path := range []string{"entities/tally/a", "workflows/bill/ada", "workflows/bill/ada/history", "topics/billed", "queues", "schedules", "views"} {
			s.expect("GET", "/v1/"+path, "", http.StatusOK, "")
		}
		for _, change := range []string{
			"POST entities/tally/a/add 1", "POST entities/tally/a/add/send 1", "DELETE entities/tally/a ", `POST workflows/bill/bob "bob"`,
			"POST workflows/bill/ada/terminate ", "DELETE topics/billed/subscriptions/crm ", "POST compact ",
			// Another application would act on the answers of a copy.
			"POST entities/tally/a/get?remote=true ", `POST await/bill {"starts":[{"id":"later","key":"1"}]}`,
		} {
			words := strings.Split(change, " ")
			s.says(words[0], "/v1/"+words[1], words[2], http.StatusServiceUnavailable, "holdfast activate")
		}

		o := r.overview(s)
		if o.Held == nil || o.Held.RestoredAt.IsZero() || len(o.Unanswered) > 0 {
			r.Errorf("got the hold %+v and the unanswered parts %+v, want a hold with its time, and none", o.Held, o.Unanswered)
		}
		if c := o.Counters; c.Records != records || c.Turns != 0 || c.Activities != 0 {
			r.Errorf("got %+v, want still %d records, and no turn or activity", c, records)
		}
	}

	if charges, posts, audits := r.charges.Load(), r.posts.Load(), r.audits.Load(); charges != 1 || posts != 1 || audits != 0 {
		r.Fatalf("got %d charges, %d posts and %d audits, want only the original's charge and post", charges, posts, audits)
	}
}

// wantActive checks that some servers take changes, and continue the work of the backup.
func (r *billingRig) wantActive(servers ...*runningServer) {
	r.Helper()
	r.awaitEffects(2)
	livetest.Eventually(r.T, "the run of the declared schedule", func() bool { return r.audits.Load() > 0 })
	for _, s := range servers {
		s.awaitAnswer("/readyz", `"ready"`)
		s.awaitAnswer("/metrics", "\nholdfast_held 0\n")
		s.expect("POST", "/v1/entities/tally/b/add", "1", http.StatusOK, "")
		r.wantActivation(s, false)
		if o := r.overview(s); o.Held != nil {
			r.Errorf("got the hold %+v, want none", o.Held)
		}
	}
}

// wantActivation checks the answer to an activation of restored data.
func (r *billingRig) wantActivation(s *runningServer, activated bool) {
	r.Helper()
	want := fmt.Sprintf(`{"activated":%t,"restored_at":"2`, activated)
	if status, got := s.ask("POST", "/v1/activate", ""); status != http.StatusOK || !strings.HasPrefix(got, want) {
		r.Errorf("got %d %s, want 200 %s", status, got, want)
	}
}

// activate ends a hold, after which a change must succeed at once.
func (r *billingRig) activate(s *runningServer) {
	r.Helper()
	r.wantActivation(s, true)
	s.expect("POST", "/v1/entities/tally/a/add", "0", http.StatusOK, "7")
}

func TestRestoredDataIsHeldUntilItIsActivated(t *testing.T) {
	restored := func(r *billingRig) Config { return r.restore(r.backUp(false), r.TempDir(), false) }
	for name, prepare := range map[string]func(*billingRig) Config{
		"a restore": restored,
		"a takeover": func(r *billingRig) Config {
			fulltest.Slow(r.T, "waits for the silent follower in the original's shutdown")
			return Config{DataDir: r.backUp(true)}
		},
		"a cluster": func(r *billingRig) Config { return r.dump(false) },
		"a repartition": func(r *billingRig) Config {
			move := Repartition{DataDir: restored(r).DataDir, To: r.TempDir(), Partitions: 3}
			r.must(move.Run(r.Context(), nil, io.Discard, io.Discard))
			return Config{DataDir: move.To}
		},
		"an import": func(r *billingRig) Config {
			fulltest.Slow(r.T, "starts a real database")
			move := Transfer{Cluster: database.ForTest(r.T).URL(), DataDir: restored(r).DataDir, Groups: 2}
			r.must(move.Run(r.Context(), nil, io.Discard, io.Discard))
			return Config{Cluster: move.Cluster}
		},
		"an export": func(r *billingRig) Config {
			move := Transfer{Export: true, Cluster: r.dump(false).Cluster, DataDir: r.TempDir()}
			r.must(move.Run(r.Context(), nil, io.Discard, io.Discard))
			return Config{DataDir: move.DataDir}
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newBillingRig(t)
			c := prepare(r)
			s := r.startCopy(c)
			r.wantHeld(s)
			endAll(t, s)

			s = r.startCopy(c)
			r.wantHeld(s)
			r.activate(s)
			r.wantActive(s)
			endAll(t, s)

			s = r.startCopy(c)
			r.wantActive(s)
			endAll(t, s)
		})
	}
}

func TestRestoredDataWithoutAHoldGoesOnAtOnce(t *testing.T) {
	for name, prepare := range map[string]func(*billingRig) Config{
		"restore --activate":       func(r *billingRig) Config { return r.restore(r.backUp(false), r.TempDir(), true) },
		"mark-restored --activate": func(r *billingRig) Config { return r.dump(true) },
		"the mark of release 0.9.0": func(r *billingRig) Config {
			c := r.restore(r.backUp(false), r.TempDir(), false)
			r.must(os.Remove(filepath.Join(c.DataDir, "HELD")))

			// Release 0.9.0 reads the whole file as one time.
			text, err := os.ReadFile(filepath.Join(c.DataDir, "RESTORED"))
			r.must(err)
			_, err = time.Parse(time.RFC3339Nano, strings.TrimSpace(string(text)))
			r.must(err)
			return c
		},
		"an import after the activation": func(r *billingRig) Config {
			fulltest.Slow(r.T, "starts a real database")
			c := r.restore(r.backUp(false), r.TempDir(), false)
			s := r.startCopy(c)
			r.activate(s)
			endAll(r.T, s)

			move := Transfer{Cluster: database.ForTest(r.T).URL(), DataDir: c.DataDir, Groups: 2}
			r.must(move.Run(r.Context(), nil, io.Discard, io.Discard))
			return Config{Cluster: move.Cluster}
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newBillingRig(t)
			s := r.startCopy(prepare(r))
			r.wantActive(s)
			endAll(t, s)
		})
	}
}

func TestServerWithoutAnApplicationHoldsDataToo(t *testing.T) {
	r := newBillingRig(t)
	c := r.restore(r.backUp(false), t.TempDir(), false)
	s := startServer(t, Config{WithoutApp: true, DataDir: c.DataDir, AllowedURLs: []string{r.receiver}}).waitReady()
	s.says("GET", "/readyz", "", http.StatusServiceUnavailable, "holdfast activate")
	endAll(t, s)

	s = r.startCopy(c)
	r.wantHeld(s)
	endAll(t, s)
}

func TestEachRestoreIsHeldAgain(t *testing.T) {
	r := newBillingRig(t)
	s := r.startCopy(r.restore(r.backUp(false), t.TempDir(), false))
	ofHeld := (&sinkRig{t: t, runningServer: s}).backUp(false)
	other := r.startCopy(r.restore(ofHeld, t.TempDir(), false))
	r.wantHeld(s, other)
	endAll(t, other)

	r.activate(s)
	ofActive := (&sinkRig{t: t, runningServer: s}).backUp(false)
	endAll(t, s)

	s = r.startCopy(r.restore(ofActive, t.TempDir(), false))
	s.awaitAnswer("/readyz", "holdfast activate")
	endAll(t, s)
}

func TestEmbeddingProgramReadsHeldDataAndActivatesIt(t *testing.T) {
	r := newBillingRig(t)
	s := r.startCopy(r.restore(r.backUp(false), t.TempDir(), false))
	c := s.Client().With(t.Context())
	if held, err := s.Held(t.Context()); !held || err != nil {
		t.Errorf("got %v and %v, want held data", held, err)
	}
	if n, err := get.Call(c, "a", holdfast.None); n != 7 {
		t.Errorf("got %d and %v from a read, want 7", n, err)
	}

	// On a busy machine, the deadline can pass before the update is sent.
	var err error
	livetest.Eventually(t, "an update reaches the held data", func() bool {
		short, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
		defer cancel()
		_, err = add.Call(s.Client().With(short), "a", 1)
		return err == nil || !strings.Contains(err.Error(), "before the request was sent")
	})
	if err == nil || !strings.Contains(err.Error(), "holdfast activate") {
		t.Errorf("got %v from an update, want an error that names the command", err)
	}

	if activated, err := s.Activate(t.Context()); !activated || err != nil {
		t.Errorf("got %v and %v, want an activation", activated, err)
	}
	if n, err := add.Call(c, "a", 1); n != 8 {
		t.Errorf("got %d and %v from an update, want 8", n, err)
	}
	r.wantActive(s)
	endAll(t, s)
}

// dyingHost has a log that ends with one of its writes, as at a power cut. The write is stored or not, but never confirmed.
type dyingHost struct {
	brittleHost
	writes   atomic.Int32 // until the end; 0: there is none
	isStored bool
}

func (h *dyingHost) Log() host.Log { return dyingLog{h.brittleHost.Log(), h} }

type dyingLog struct {
	host.Log
	disk *dyingHost
}

func (l dyingLog) Append(f *host.Frame) error {
	if l.disk.writes.Add(-1) == 0 {
		if l.disk.isStored {
			if err := l.Log.Append(f); err != nil {
				return err
			}
		}
		l.disk.broken.Store(true)
	}
	return l.Log.Append(f)
}

func TestCrashDuringAnActivationLeavesTheDataHeldOrActive(t *testing.T) {
	for n := range int32(6) {
		write, isStored := n/2+1, n%2 == 1
		t.Run(fmt.Sprintf("write %d, stored %v", write, isStored), func(t *testing.T) {
			r := newBillingRig(t)
			c := r.restore(r.backUp(false), t.TempDir(), false)
			disk := &dyingHost{isStored: isStored}
			s := r.startCopy(c, func(s *Server) {
				s.backend.(*singleBackend).start = func(ctx context.Context, h host.Host, c node.Config) (running, error) {
					disk.Host = h
					return s.startNode(ctx, disk, c)
				}
			})

			disk.writes.Store(write)
			_, refused := s.Activate(t.Context())
			if err := s.wait(); !errors.Is(err, ErrPoisoned) {
				t.Fatalf("got %v from Run, want ErrPoisoned", err)
			}
			if effects := r.charges.Load() + r.posts.Load() + r.audits.Load(); write == 1 && (refused == nil || effects != 2) {
				t.Errorf("got the error %v and %d effects, want an error, and only the two of the original", refused, effects)
			}

			s = r.startCopy(c)
			if write == 1 && !isStored {
				r.wantHeld(s)
				r.activate(s)
			}
			r.wantActive(s)
			endAll(t, s)
		})
	}
}

// Each replica is restored by itself, so their marks differ.
func TestReplicasKeepAHoldAndItsEndUnderANewLeader(t *testing.T) {
	fulltest.Slow(t, "waits for elections in real time")
	r := newBillingRig(t)
	archive := r.backUp(false)
	configs := replicaConfigs(t)
	var servers []*runningServer
	for n := range configs {
		configs[n].Partitions = 0
		r.restore(archive, filepath.Join(configs[n].DataDir, raft.CopyName), false)
	}
	for _, c := range configs {
		servers = append(servers, r.startCopy(c))
	}
	findLeader := func() (leader int) {
		livetest.Eventually(t, "a leader", func() bool {
			leader = slices.IndexFunc(servers, func(s *runningServer) bool { return s.replica().term.Load() != nil })
			return leader >= 0
		})
		return leader
	}
	changeLeader := func() {
		old := findLeader()
		endAll(t, servers[old])
		findLeader()
		servers[old] = r.startCopy(configs[old])
	}
	r.wantHeld(servers...)
	servers[0].says("POST", "/v1/replicas/4/add?address="+livetest.FreeAddress(t), "", http.StatusServiceUnavailable, "holdfast activate")

	changeLeader()
	r.wantHeld(servers...)

	r.activate(servers[(findLeader()+1)%len(servers)])
	r.wantActive(servers...)

	changeLeader()
	r.wantActive(servers...)

	// The next leader was restored by a clock that was ahead, so its mark is later than the activation.
	late := msg.TimeOf(time.Now())
	servers[0].expect("POST", "/v1/entities/tally/b/add", "1", http.StatusOK, "")
	endAll(t, servers...)
	for n, c := range configs {
		r.must(backup.WriteMark(filepath.Join(c.DataDir, raft.CopyName), late, true))
		servers[n] = r.startCopy(c)
	}
	r.wantActive(servers...)

	// A second restore is held, although its log has the first.
	archive = (&sinkRig{t: t, runningServer: servers[findLeader()]}).backUp(false)
	endAll(t, servers...)
	for n, c := range replicaConfigs(t) {
		c.Partitions = 0
		r.restore(archive, filepath.Join(c.DataDir, raft.CopyName), false)
		servers[n] = r.startCopy(c)
	}
	servers[0].awaitAnswer("/readyz", "holdfast activate")
	endAll(t, servers...)
}

func TestOneActivationReachesAllNodesOfACluster(t *testing.T) {
	for name, activate := range map[string]func(r *billingRig, c Config, at *runningServer){
		"at a node": func(r *billingRig, _ Config, at *runningServer) { r.activate(at) },
		"whose node has died after the first step": func(r *billingRig, c Config, _ *runningServer) {
			site, err := postgres.OpenSite(r.Context(), c.Cluster)
			r.must(err)
			defer site.Close()
			r.must(site.Activate(r.Context()))
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newBillingRig(t)
			c := r.dump(false)
			nodes := []*runningServer{r.startCopy(c), r.startCopy(c), r.startCopy(c)}
			livetest.Eventually(t, "two nodes with a log group, and one without", func() bool {
				owners := 0
				for _, s := range nodes {
					owners += min(len(s.backend.(*clusterBackend).joined.Load().Groups()), 1)
				}
				return owners == 2
			})
			r.wantHeld(nodes...)

			activate(r, c, nodes[2])
			r.wantActive(nodes...)
			endAll(t, nodes...)
		})
	}
}

func TestWorkerGetsNoActivityOfHeldData(t *testing.T) {
	fulltest.Slow(t, "waits for the lease of an attempt")
	t.Parallel()
	p := newPress(t)
	original := p.serve(Config{DataDir: t.TempDir(), Partitions: 2})
	p.submit(original, "open")
	awaitPool(original, `"waiting":1`)
	dir := t.TempDir()
	archive := (&sinkRig{t: t, runningServer: original}).backUp(false)
	(&billingRig{T: t}).restore(archive, dir, false)

	copied := p.serve(Config{DataDir: dir})
	p.work("printer", WorkConfig{Server: copied.Addr()})
	awaitPool(copied, `"running":0,"waiting":0,"workers":[{`)
	if n := p.count("begin"); n != 0 {
		t.Fatalf("the worker has begun %d attempts, want none", n)
	}

	copied.activate()
	p.await("begin open", 1)
}

//go:build integration

package s3_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	driver "github.com/holdfast-io/holdfast/internal/store/backup/s3"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/bucket"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/faulttest"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: a bucket that half fails loses no update, and stops no more work than it must. Method: that of rig_test.go.

func TestBucketThatHalfFails(t *testing.T) {
	fulltest.Slow(t, "starts SeaweedFS")
	t.Parallel()
	db, store := database.ForTest(t), bucket.ForTest(t)
	with := func(test func(*rig)) func(*testing.T) {
		return func(t *testing.T) {
			t.Parallel()
			test(newRig(t, db, store))
		}
	}
	during := func(faults ...faulttest.Fault) func(*testing.T) {
		return with(func(r *rig) { r.compactDuring(faults) })
	}
	faulttest.RunRow(t, "seaweedfs", faulttest.Scenarios{
		faulttest.WhenClosed:      during(faulttest.CutAfter, faulttest.CutAnswer),
		faulttest.WhenSilent:      during(faulttest.SilentAfter),
		faulttest.WhenTrickling:   during(faulttest.Trickle),
		faulttest.WhenForeignPage: during(faulttest.ForeignPage),
		faulttest.WhenOneClient:   with((*rig).oneNodeWithoutBucket),
		faulttest.WhenOneObject:   with((*rig).oneUnreadableObject),
	})
	t.Run("NodeThatReadsOnlyTheClaimHandsOver", with((*rig).oneNodeWithoutObjects))
	t.Run("ColdReadsHoldUpNoKeyInMemory", with((*rig).coldReadsInAnOutage))
	t.Run("ShutdownUploadsLostObjects", with((*rig).lostAtAShutdown))
	t.Run("NodesAreReadyWhenAnObjectIsBack", with((*rig).lostWithItsOwner))
	t.Run("AllNodesTakePartInARepair", with((*rig).repairedByAnotherNode))
	t.Run("ReplicaIsPutIntoService", with((*rig).replica))
}

// filled returns a node whose notes have their first write, and are in the bucket.
func (r *rig) filled(flags ...string) *node {
	n := r.start(r.withFiles(flags...)...)
	n.awaitState(answer.FilesActive)
	n.write(1, "text")
	n.compact()
	r.awaitMoved()
	return n
}

// startCold starts a node with an empty cache.
func (r *rig) startCold() *node {
	r.cache = r.TempDir()
	return r.start(r.withFiles()...)
}

func (n *node) files() *answer.ClusterFiles { return get[answer.Cluster](n, "/v1/cluster").Files }

func (r *rig) awaitReady(nodes ...*node) {
	r.Helper()
	r.await("all log groups are served, and all nodes are ready", func() bool {
		return !slices.ContainsFunc(nodes, func(n *node) bool {
			status, _ := n.ask(r.Context(), "GET", "/readyz", "", "")
			groups := get[answer.Cluster](n, "/v1/cluster").Groups
			return status != http.StatusOK || slices.ContainsFunc(groups, func(g answer.ClusterGroup) bool { return g.State != answer.StateServing })
		})
	})
}

// compactDuring writes files during each fault, and then reads them without a cache.
func (r *rig) compactDuring(faults []faulttest.Fault) {
	n := r.filled()
	for i, fault := range faults {
		n.write(i+2, "text")
		injection := r.proxy.Inject(faulttest.Rule{Fault: fault, Pause: patience})
		n.compact()
		n.awaitState(answer.FilesUnreachable)
		if r.count(namedInDatabase) == 0 {
			r.Errorf("%s: no file has gone to the database", fault)
		}
		injection.End()
		n.awaitState(answer.FilesActive)
		r.awaitMoved()
	}
	n.Kill()
	r.startCold().wantNotes(len(faults)+1, "text")
}

func (r *rig) oneNodeWithoutBucket() {
	healthy := r.filled()
	r.endpoint = r.store.At(r.proxy.AddressFor(r, "failing"))
	failing := r.start(append(r.withFiles(), "--files-cache", r.TempDir())...)
	r.endpoint = r.proxy.Endpoint
	id := get[answer.Cluster](failing, "/v1/cluster").Node
	seenFrom := func(n *node) answer.ClusterNode {
		nodes := get[answer.Cluster](n, "/v1/cluster").Nodes
		return nodes[slices.IndexFunc(nodes, func(node answer.ClusterNode) bool { return node.ID == id })]
	}
	r.await("the shares are equal", func() bool { return seenFrom(healthy).Groups == groups/2 })
	injection := r.proxy.Inject(faulttest.Rule{Fault: faulttest.Unavailable, Client: "failing"})
	failing.awaitState(answer.FilesUnreachable)
	healthy.stop()
	r.await("the failing node has taken log groups that it cannot read", func() bool { return seenFrom(failing).Groups > groups/2 })
	healthy = r.startCold()
	r.await("the other node has all log groups, and shows why", func() bool {
		seen := seenFrom(healthy)
		return seen.Groups == 0 && seen.Files == answer.FilesUnreachable && strings.Contains(seen.FilesProblem, "503")
	})
	r.awaitReady(healthy, failing)
	failing.wantNotes(1, "text")
	injection.End()
	r.await("the shares are equal again", func() bool { return seenFrom(healthy).Groups == groups/2 })
	failing.write(2, "text")
}

func (r *rig) oneNodeWithoutObjects() {
	first := r.filled()
	r.endpoint = r.store.At(r.proxy.AddressFor(r, "failing"))
	failing := r.start(append(r.withFiles(), "--files-cache", r.TempDir())...)
	r.endpoint = r.proxy.Endpoint
	id := get[answer.Cluster](failing, "/v1/cluster").Node
	seen := func() answer.ClusterNode {
		nodes := get[answer.Cluster](first, "/v1/cluster").Nodes
		return nodes[slices.IndexFunc(nodes, func(node answer.ClusterNode) bool { return node.ID == id })]
	}
	r.await("the shares are equal", func() bool { return seen().Groups == groups/2 })
	injection := r.proxy.Inject(faulttest.Rule{Fault: faulttest.Unavailable, Client: "failing", Match: func(q *http.Request) bool {
		return q.Header.Get("Range") != ""
	}})
	first.expect("POST", "/v1/cluster/nodes/"+get[answer.Cluster](first, "/v1/cluster").Node+"/drain", "", "", http.StatusAccepted, "")
	r.await("the node has failed to read an object", func() bool { return failing.files().Lost > 0 || failing.files().CutOff })
	first.expect("POST", "/v1/cluster/nodes/"+get[answer.Cluster](first, "/v1/cluster").Node+"/undrain", "", "", http.StatusAccepted, "")
	r.await("the other node has all log groups, and shows why", func() bool {
		node := seen()
		return node.Groups == 0 && strings.Contains(node.FilesProblem, "another node can read it")
	})
	r.awaitReady(first, failing)
	failing.wantNotes(1, "text")
	injection.End()
	r.await("the shares are equal again", func() bool { return seen().Groups == groups/2 })
	failing.write(2, "text")
}

// orphan makes an object unreadable, and kills the only one of three nodes that has a copy. It returns the others.
func (r *rig) orphan(fault faulttest.Fault) (nodes []*node, name string, injection *faulttest.Injection) {
	first := r.filled()
	status := get[answer.Cluster](first, "/v1/cluster")
	first.expect("POST", "/v1/cluster/groups/0/move?node="+status.Node, "", "", http.StatusAccepted, "")
	nodes = []*node{r.startCold(), r.startCold()}
	r.await("no log group has to move", func() bool {
		status = get[answer.Cluster](first, "/v1/cluster")
		return len(status.Nodes) == 3 && len(status.Moves) == 0
	})
	r.must(r.conn.QueryRow(r.Context(), `SELECT (SELECT id FROM cluster) || '-' || lpad(to_hex(key), 16, '0')
		FROM store_file JOIN store_object USING (key) WHERE named AND grp = 0`).Scan(&name))
	injection = r.proxy.Inject(faulttest.Rule{Fault: fault, Contains: name})
	first.Kill()
	return nodes, name, injection
}

func (r *rig) oneUnreadableObject() {
	nodes, name, injection := r.orphan(faulttest.ForeignPage)
	for _, n := range nodes {
		r.await("the node names the object in an active bucket", func() bool {
			files := n.files()
			return files.State == answer.FilesActive && slices.Equal(files.LostObjects, []string{name})
		})
		r.await("the metric has the object", func() bool { return n.metric("holdfast_files_lost_objects") == 1 })
	}
	injection.End()
	r.wantRecovery(nodes...)
}

// wantRecovery waits until nothing is left of a lost object.
func (r *rig) wantRecovery(nodes ...*node) {
	r.Helper()
	r.awaitReady(nodes...)
	for _, n := range nodes {
		r.await("no object is lost", func() bool { return n.files().Lost == 0 })
		n.wantNotes(1, "text")
		if strings.Contains(n.log.String(), "restore a backup") {
			r.Error("the log advises to restore a backup")
		}
	}
}

func (r *rig) lostAtAShutdown() {
	n := r.filled()
	for _, name := range r.namedObjects() {
		r.must(r.objects.Delete(r.Context(), name))
	}
	n.stop()
	r.startCold().wantNotes(1, "text")
}

func (r *rig) lostWithItsOwner() {
	nodes, name, injection := r.orphan(faulttest.CutBefore)
	content, _, err := r.objects.Get(r.Context(), name)
	r.must(errors.Join(err, r.objects.Delete(r.Context(), name)))
	injection.End()
	r.await("an attempt to open the log group has failed", func() bool {
		return strings.Contains(nodes[0].log.String()+nodes[1].log.String(), "log group was not opened")
	})
	if got := get[answer.FilesCheck](nodes[0], "/v1/cluster/files/check?full=true"); got.Lost != 1 || got.Faults[0].Name != name {
		r.Errorf("got %+v, want the loss of %s", got, name)
	}
	r.must(r.objects.Put(r.Context(), name, content))
	r.wantRecovery(nodes...)
}

func (r *rig) repairedByAnotherNode() {
	owner := r.filled()
	other := r.startCold()
	r.await("no log group has to move", func() bool {
		status := get[answer.Cluster](other, "/v1/cluster")
		return len(status.Nodes) == 2 && len(status.Moves) == 0
	})
	for _, name := range r.namedObjects() {
		r.must(r.objects.Delete(r.Context(), name))
	}
	other.expect("POST", "/v1/cluster/files/repair", "", "", http.StatusOK, `"repaired":true`)
	r.await("the bucket has all objects", func() bool { return get[answer.FilesCheck](other, "/v1/cluster/files/check").Lost == 0 })
	r.wantRecovery(owner, other)
}

// metric returns the value of a series.
func (n *node) metric(name string) float64 {
	n.r.Helper()
	_, rest, _ := strings.Cut(n.expect("GET", "/metrics", "", "", http.StatusOK, "\n"+name+" "), "\n"+name+" ")
	value, err := strconv.ParseFloat(strings.Fields(rest)[0], 64)
	n.r.must(err)
	return value
}

func (r *rig) coldReadsInAnOutage() {
	const notes, cold = 400, 200 // far more than the loaders of all log groups
	n := r.start(r.withFiles(littleMemory, "--files-cache-bytes=1MiB")...)
	n.awaitState(answer.FilesActive)
	write := func(key, number int) {
		n.expect("POST", fmt.Sprint("/v1/entities/note/", key, "/write"), fmt.Sprint(key, "-", number), `"`+textOf(key, number)+`"`, http.StatusOK, strconv.Itoa(number))
	}
	for key := range notes {
		write(key, 1)
	}
	n.compact()
	r.awaitMoved()
	for key := notes - fewNotes; key < notes; key++ {
		write(key, 2)
	}

	injection, before := r.proxy.Inject(faulttest.Rule{Fault: faulttest.Unavailable}), n.metric("holdfast_store_loads_total")
	var requests sync.WaitGroup
	refusals := make(chan string, cold)
	for key := range cold {
		requests.Go(func() {
			if status, text := n.ask(r.Context(), "GET", fmt.Sprint("/v1/entities/note/", key), "", ""); status != http.StatusOK {
				refusals <- fmt.Sprint(status, " ", text)
			}
		})
	}
	const loaders = 16 * groups
	r.await("more reads wait than there are loaders", func() bool { return n.metric("holdfast_store_loads_total")-before > 2*loaders })
	var updated atomic.Int32
	for key := notes - fewNotes; key < notes; key++ {
		requests.Go(func() {
			status, _ := n.ask(r.Context(), "POST", fmt.Sprint("/v1/entities/note/", key, "/write"), fmt.Sprint(key, "-3"), `"`+textOf(key, 3)+`"`)
			if status == http.StatusOK {
				updated.Add(1)
			}
		})
	}
	// The search for an idempotency key may need a file that is not cached.
	r.await("most updates have succeeded", func() bool { return updated.Load() > fewNotes/2 || len(refusals) > 0 })
	if len(refusals) > 0 {
		r.Errorf("the updates have waited until a cold read was refused: %s", <-refusals)
	}
	requests.Wait()
	close(refusals)
	if len(refusals) == 0 {
		r.Error("no cold read was refused")
	}
	for text := range refusals {
		if !strings.HasPrefix(text, "503 ") || !strings.Contains(text, "the bucket has not answered for 30s") {
			r.Fatalf("got %s, want unavailable after 30 s", text)
		}
	}
	n.expect("GET", "/readyz", "", "", http.StatusOK, "")
	injection.End()
	n.wantNote("0", note{1, textOf(0, 1)})
	for key := notes - fewNotes; key < notes; key++ {
		write(key, 3)
	}
}

func (r *rig) replica() {
	n := r.filled()
	address, replica := r.address+"-replica", r.store.Proxy(r).Client(r.prefix+"-replica")
	for _, name := range r.namedObjects() {
		content, _, err := r.objects.Get(r.Context(), name)
		r.must(errors.Join(err, replica.Put(r.Context(), name, content)))
	}
	relocation := server.Relocation{Cluster: r.schema.URL, Address: address + "/", DryRun: true, Files: &server.Files{
		Open: func(address string) (host.Bucket, error) { return driver.OpenBucket(address, r.proxy.Getenv) },
	}}
	relocate := func(ctx context.Context, want error) {
		r.Helper()
		if result, err := relocation.Run(ctx); !errors.Is(err, want) {
			r.Fatalf("%+v: got %+v and %v, want %v", relocation, result, err, want)
		}
	}
	relocate(r.Context(), nil)
	n.write(2, "newest")
	n.compact()
	r.awaitMoved()
	r.proxy.Inject(faulttest.Rule{Fault: faulttest.CutBefore, Contains: r.prefix + "/"})
	relocation.DryRun = false
	relocate(r.Context(), host.ErrInUse)
	n.stop()
	relocate(r.Context(), host.ErrCorrupt)
	relocation.AllowMissing = true
	relocate(r.Context(), nil)

	r.refused("start with --files "+address, r.withFiles()...)
	r.address = address
	n = r.start(r.withFiles()...)
	n.awaitState(answer.FilesActive)
	n.stop()
	r.startCold().wantNotes(2, "newest")
}

//go:build integration

package postgres

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/filecache"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/bucket/buckettest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func (r memoryRig) wantLost(w *writer, lost int, repaired int64) {
	r.Helper()
	if f := w.cluster.Files(); f.Lost != lost || len(f.LostObjects) != lost || f.Repaired != repaired {
		r.Fatalf("got %+v, want %d lost and %d repaired objects", f, lost, repaired)
	}
}

func TestFileGoesToTheDatabaseIfItsUploadIsOnlyConfirmed(t *testing.T) {
	r := newMemoryRig(t)
	w := r.node(r.url)
	r.fail("write", "", buckettest.ErrDropped)
	file := w.file(t, 1, 3)
	must(t, w.publish(file))
	r.want(w, answer.FilesUnreachable, 1, 0)
	if problem := w.cluster.Files().Problem; !strings.Contains(problem, "was confirmed, but not stored") {
		t.Errorf("got %q, want the reason", problem)
	}
	must(t, r.uncached(w, file))

	r.memory.SetFault(nil)
	r.want(w, answer.FilesActive, 1, 0)
	r.fail("write", "", buckettest.ErrDropped)
	if err := w.cluster.bucket.moveFiles(t.Context()); err == nil {
		t.Error("a move into a bucket that drops it has succeeded")
	}
	r.memory.SetFault(nil)
	r.want(w, answer.FilesActive, 1, 0)
	must(t, w.cluster.bucket.moveFiles(t.Context()))
	r.want(w, answer.FilesActive, 0, 1)
	must(t, r.uncached(w, file))
}

// garbling is a bucket that stores one wrong byte in the middle of each file.
type garbling struct{ host.Bucket }

func (g garbling) Put(ctx context.Context, name string, content []byte) error {
	if len(content) > 1000 {
		content = append([]byte{}, content...)
		content[len(content)/2]++
	}
	return g.Bucket.Put(ctx, name, content)
}

func TestFileGoesToTheDatabaseIfItsUploadIsChanged(t *testing.T) {
	r := newMemoryRig(t)
	w := r.node(r.url, func(c *Config) { c.Files.Bucket = garbling{r.store} })
	w.padding = 1000
	file := w.file(t, 1, 5)
	must(t, errors.Join(w.publish(file), r.uncached(w, file)))
	r.want(w, answer.FilesActive, 1, 0)
}

func TestAuditUploadsAllLostObjectsAgainInOneRound(t *testing.T) {
	r := newMemoryRig(t)
	w := r.node(r.url)
	var list []host.File
	for n := range auditedAtOnce + 10 {
		file := host.File{ID: host.FileID{Epoch: 1, Random: [16]byte{1, byte(n), byte(n >> 8)}}, Slices: 1}
		writing, err := w.files().Create(file.ID)
		must(t, err)
		must(t, errors.Join(writing.Write(sliceOf(file.ID, 0, 0)), writing.Sync()))
		list = append(list, file)
	}
	must(t, w.publish(list...))
	for _, name := range append(r.objects(), w.cluster.bucket.claimName()) {
		must(t, r.store.Delete(t.Context(), name))
	}
	r.want(w, answer.FilesUnreachable, 0, len(list))
	must(t, w.cluster.bucket.audit(t.Context()))
	r.wantLost(w, 0, int64(len(list)))
	must(t, errors.Join(w.cluster.ClaimFiles(t.Context()), r.uncached(w, list...)))
	r.want(w, answer.FilesActive, 0, len(list))
}

func TestLostObjectIsReportedUntilAnotherNodeUploadsIt(t *testing.T) {
	r := newMemoryRig(t)
	earlier := r.node(r.url)
	file := r.replace(earlier, host.File{})
	w := r.node(r.url)
	r.lose(w, file)
	must(t, w.cluster.bucket.audit(t.Context()))
	r.wantLost(w, 1, 0)
	wantError(t, "read", w.read(file), host.ErrLostObject)

	earlier.cluster.SuspectObjects(w.cluster.Files().LostObjects)
	must(t, errors.Join(earlier.cluster.bucket.recheck(t.Context()), w.cluster.bucket.recheck(t.Context())))
	r.wantLost(earlier, 0, 1)
	r.wantLost(w, 0, 0)
	must(t, w.read(file))
}

func TestLossEndsWithItsFile(t *testing.T) {
	r := newMemoryRig(t)
	w := r.node(r.url)
	file := r.replace(w, host.File{})
	r.lose(w, file)
	if err := r.uncached(w, file); !errors.Is(err, host.ErrCorrupt) || errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), "put it back") {
		t.Errorf("got %v, want ErrCorrupt with the remedy", err)
	}
	must(t, w.cluster.bucket.recheck(t.Context()))
	r.wantLost(w, 1, 0)
	r.replace(w, file)
	r.collect(w, 0)
	must(t, w.cluster.bucket.recheck(t.Context()))
	r.wantLost(w, 0, 0)
}

func TestForeignDatabaseRepairsOnlyForAnOperator(t *testing.T) {
	r := newMemoryRig(t)
	w := r.node(r.url)
	file := r.replace(w, host.File{})
	r.lose(w, file)
	must(t, errors.Join(r.store.Put(t.Context(), w.cluster.bucket.claimName(), newToken()), w.cluster.bucket.audit(t.Context())))
	r.wantLost(w, 1, 0)
	r.wantObjects(0)
	got, err := w.cluster.CheckObjects(t.Context(), answer.FilesCheckOptions{Repair: true})
	if err != nil || got.Lost != 0 || got.Repaired != 1 {
		t.Errorf("got %+v and %v, want one repair", got, err)
	}
	r.wantLost(w, 0, 1)
	must(t, r.uncached(w, file))
}

func TestCopyOfALostObjectIsNotEvicted(t *testing.T) {
	r := newMemoryRig(t)
	w := r.node(r.url, func(c *Config) { c.Files.CacheBytes = 100_000 })
	w.padding = 8000
	file := r.replace(w, host.File{})
	name, _ := r.lose(w, file)
	r.fail("write", name, errSlowDown)
	wantError(t, "audit", w.cluster.bucket.audit(t.Context()), errSlowDown)
	r.wantLost(w, 1, 0)
	r.want(w, answer.FilesActive, 0, 1)
	for n := range byte(8) {
		w.file(t, 10+n, 3)
	}
	r.memory.SetFault(nil)
	must(t, errors.Join(w.cluster.bucket.recheck(t.Context()), r.uncached(w, file)))
}

func TestCheckListsFaultsAndChangesNothing(t *testing.T) {
	r := newMemoryRig(t)
	w := r.node(r.url)
	missing, rotten, whole := w.file(t, 1, 3), w.file(t, 2, 3), w.file(t, 3, 3)
	must(t, w.publish(missing, rotten, whole))
	missingName, _ := r.lose(w, missing)
	name, content := r.lose(w, rotten)
	content[sumBytes]++
	must(t, r.store.Put(t.Context(), name, content))
	r.fail("write", "", errors.New("a check has written"))
	got, err := w.cluster.CheckObjects(t.Context(), answer.FilesCheckOptions{})
	want := answer.ObjectFault{Name: missingName, Problem: "is missing", Cached: true}
	if err != nil || got.Objects != 3 || got.Lost != 1 || got.Faults[0] != want {
		t.Errorf("got %+v and %v, want %+v among 3 objects", got, err, want)
	}
	if got, err = w.cluster.CheckObjects(t.Context(), answer.FilesCheckOptions{Full: true}); err != nil || got.Lost != 2 {
		t.Errorf("full: got %+v and %v, want 2 lost objects", got, err)
	}
	must(t, w.cluster.bucket.recheck(t.Context()))
	r.wantLost(w, 0, 0)

	r.fail("", "", errSlowDown)
	_, err = w.cluster.CheckObjects(t.Context(), answer.FilesCheckOptions{})
	wantError(t, "check in an outage", err, errSlowDown)
	r.memory.SetFault(nil)
	if got, err = w.cluster.CheckObjects(t.Context(), answer.FilesCheckOptions{Full: true, Repair: true}); err != nil || got.Repaired != 2 {
		t.Errorf("repair: got %+v and %v, want 2 repairs", got, err)
	}
	must(t, r.uncached(w, missing, rotten, whole))
}

func TestUnreadableObjectIsNoOutage(t *testing.T) {
	r := newMemoryRig(t)
	first := r.node(r.url)
	file := r.replace(first, host.File{})
	r.fail("read", r.nameOf(first, file), errArchived)
	w := r.node(r.url) // the object is the only sample
	if err := w.read(file); !errors.Is(err, host.ErrLostObject) || !strings.Contains(err.Error(), errArchived.Error()) {
		t.Errorf("got %v, want a lost object with the answer of the bucket", err)
	}
	must(t, w.cluster.bucket.recheck(t.Context()))
	r.wantLost(w, 1, 0)
	if f := w.cluster.Files(); f.State != answer.FilesActive || f.CutOff {
		t.Errorf("got %+v, want an active bucket", f)
	}
	r.memory.SetFault(nil)
	must(t, errors.Join(w.cluster.bucket.recheck(t.Context()), w.read(file)))
	r.wantLost(w, 0, 0)
}

func TestReadsGiveUpAfterTheirWaitAndResumeWithTheBucket(t *testing.T) {
	const wait = 500 * time.Millisecond
	r := newMemoryRig(t)
	file := r.replace(r.node(r.url), host.File{})
	w := r.node(r.url, func(c *Config) { c.readWait, c.cutOffAfter = wait, wait/2 })
	r.fail("", "", errSlowDown)
	began := time.Now()
	err := w.read(file)
	if took := time.Since(began); err == nil || errors.Is(err, host.ErrCorrupt) || !strings.Contains(err.Error(), "SlowDown") || took < wait {
		t.Fatalf("got %v after %v, want the answer of the bucket after %v", err, took, wait)
	}
	livetest.Eventually(t, "the outage has lasted", func() bool {
		age, _ := w.cluster.bucket.outage.age()
		return age > wait
	})
	if f := w.cluster.Files(); f.State != answer.FilesUnreachable || !f.CutOff || f.Lost != 0 {
		t.Errorf("got %+v, want a node that is cut off, and no lost object", f)
	}

	answers := make(chan struct{})
	r.memory.SetFault(func(context.Context, string, string) error {
		<-answers
		return nil
	})
	if err := w.read(file); err == nil { // it would hang if it asked the bucket
		t.Error("a read has succeeded during the outage")
	}
	close(answers)
	livetest.Eventually(t, "reads work without a look", func() bool { return w.read(file) == nil })
	if w.cluster.Files().CutOff || w.cluster.ReadsWait() {
		t.Errorf("got %+v, want no trace of the outage", w.cluster.Files())
	}
}

func TestSilentObjectEndsItsReadAndNoOther(t *testing.T) {
	r := newMemoryRig(t)
	first := r.node(r.url)
	silent, other := first.file(t, 1, 3), first.file(t, 2, 3)
	must(t, first.publish(silent, other))
	name := r.nameOf(first, silent)
	w := r.node(r.url)
	w.cluster.config.bucketTimeout, w.cluster.config.readWait = 200*time.Millisecond, 2*time.Second
	r.memory.SetFault(func(ctx context.Context, _, asked string) error {
		if asked == name {
			<-ctx.Done()
		}
		return ctx.Err()
	})
	ended := start(func() error { return w.read(silent) })
	livetest.Eventually(t, "the read waits", w.cluster.ReadsWait)
	must(t, w.read(other))
	if err := <-ended; err == nil || errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want an error that is not taken for one of the database", err)
	}
	must(t, w.cluster.bucket.recheck(t.Context()))
	r.wantLost(w, 1, 0)
}

func TestNodeWithAnotherEndpointIsRefusedDuringTheSwitch(t *testing.T) {
	r := newMemoryRig(t)
	elsewhere := new(buckettest.Memory)
	checked, switched := make(chan struct{}), make(chan struct{})
	pause := sync.OnceFunc(func() {
		close(checked)
		<-switched
	})
	elsewhere.SetFault(func(_ context.Context, verb, _ string) error {
		if verb == "delete" { // the last request of the check
			pause()
		}
		return nil
	})
	config := Config{URL: r.url, Logger: quiet}
	r.config(&config)
	config.Files.Bucket = elsewhere
	joined := start(func() error {
		c, err := Open(t.Context(), config)
		if err == nil {
			return c.Close()
		}
		return err
	})
	<-checked
	r.want(r.node(r.url), answer.FilesActive, 0, 0)
	close(switched)
	if err := <-joined; err == nil || !strings.Contains(err.Error(), "lacks the objects of this cluster") {
		t.Errorf("got %v, want a refusal", err)
	}
}

func TestBucketWithoutAClaimIsNotAnotherDatabases(t *testing.T) {
	r := newMemoryRig(t)
	first := r.node(r.url)
	w := r.node(r.url, func(c *Config) { c.Lineage, c.Files.Bucket = first.cluster.Lineage(), new(buckettest.Memory) })
	if f := w.cluster.Files(); f.State != answer.FilesUnreachable || !f.CutOff || !strings.Contains(f.Problem, "check the endpoint") {
		t.Errorf("got %+v, want a node that is cut off, with advice about the endpoint", f)
	}
}

func TestEachNodeShowsOverdueDeletions(t *testing.T) {
	r := newMemoryRig(t)
	w := r.node(r.url)
	other := join(t, r.url, r.config)
	overdue := func() (count int, age time.Duration) {
		must(t, other.cluster.bucket.count(t.Context()))
		f := other.cluster.Files()
		return f.Overdue, time.Duration(f.OverdueMS) * time.Millisecond
	}
	r.replace(w, r.replace(w, host.File{}))
	r.collect(w, 0)
	if count, age := overdue(); count != 0 || age != 0 {
		t.Errorf("within the time to keep: got %d overdue for %v", count, age)
	}
	r.fail("delete", "", fs.ErrPermission)
	w.run(t, `UPDATE store_object SET dropped = dropped - interval '3 h'; UPDATE bucket SET claimed = 'epoch'`)
	wantError(t, "deletion", w.cluster.bucket.deleteGarbage(t.Context()), fs.ErrPermission)
	if count, age := overdue(); count != 1 || age < 2*time.Hour || age > 2*time.Hour+overdueAfter {
		t.Errorf("got %d overdue for %v, want 1 for 2h", count, age)
	}
	r.memory.SetFault(nil)
	r.collect(w, 0)
	if count, age := overdue(); count != 0 || age != 0 {
		t.Errorf("after the deletion: got %d overdue for %v", count, age)
	}
}

// replicate returns a bucket with the present objects.
func (r memoryRig) replicate() *buckettest.Memory {
	replica := new(buckettest.Memory)
	names, err := r.store.Names(r.Context(), "")
	must(r, err)
	for _, name := range names {
		content, _, err := r.store.Get(r.Context(), name)
		must(r, errors.Join(err, replica.Put(r.Context(), name, content)))
	}
	return replica
}

const replicaAddress = "s3://second/shop"

func (r memoryRig) relocate(replica host.Bucket, options Relocation) (answer.FilesCheck, error) {
	s, err := OpenSite(r.Context(), r.url)
	must(r, err)
	defer s.Close()
	s.OpenBucket = func(string) (host.Bucket, error) { return replica, nil }
	options.Address = replicaAddress
	return s.Relocate(r.Context(), options)
}

func TestReplicaIsPutIntoService(t *testing.T) {
	r := newMemoryRig(t)
	_, err := r.relocate(r.store, Relocation{})
	wantError(t, "without a cluster", err, host.ErrIncompatible)
	w := r.node(r.url)
	file := r.replace(w, host.File{})
	replica := r.replicate()
	r.collect(w, 0) // the claim of the replica is stale
	beat(t, w.cluster)

	var changes atomic.Int32
	replica.SetFault(func(_ context.Context, verb, _ string) error {
		if verb != "read" {
			changes.Add(1)
		}
		return nil
	})
	if got, err := r.relocate(replica, Relocation{DryRun: true, Full: true}); err != nil || got.Objects != 1 {
		t.Errorf("dry run: got %+v and %v, want one object", got, err)
	}
	_, err = r.relocate(replica, Relocation{})
	wantError(t, "while a node runs", err, host.ErrInUse)
	if changes.Load() > 0 || w.number(t, `SELECT count(*) FROM bucket WHERE address = '`+r.address+`'`) != 1 {
		t.Errorf("got %d changes of the replica, or another address", changes.Load())
	}

	r.fail("", "", errSlowDown)
	must(t, w.cluster.Close())
	for range 2 {
		_, err = r.relocate(replica, Relocation{})
		must(t, err)
	}
	config := Config{URL: r.url}
	r.config(&config)
	wantRefusal(t, config, "start with --files "+replicaAddress)
	r.address, r.store = replicaAddress, replica
	next := r.node(r.url)
	must(t, errors.Join(r.uncached(next, file), next.publish(file, next.file(t, 5, 1))))
	r.want(next, answer.FilesActive, 0, 2)
}

func TestReplicaGetsTheNewestObjectsFromACache(t *testing.T) {
	r := newMemoryRig(t)
	w := r.node(r.url)
	old := r.replace(w, host.File{})
	replica := r.replicate()
	newest := w.file(t, 7, 3)
	must(t, w.publish(old, newest))
	name := r.nameOf(w, newest)
	r.fail("", "", errSlowDown)
	must(t, errors.Join(w.cluster.Leave(t.Context()), w.cluster.Close()))

	got, err := r.relocate(replica, Relocation{})
	if !errors.Is(err, host.ErrCorrupt) || fmt.Sprint(got.Faults) != fmt.Sprint([]answer.ObjectFault{{Name: name, Problem: "is missing"}}) {
		t.Errorf("got %+v and %v, want a refusal that names %s", got, err, name)
	}
	_, err = r.relocate(replica, Relocation{AllowMissing: true})
	must(t, err)
	r.address, r.store = replicaAddress, replica
	cache := w.cluster.bucket.Cache
	if _, err := os.Stat(filepath.Join(cache, "0", name[len(name)-len(filecache.Name(0)):])); err != nil {
		t.Fatalf("the copy does not have the documented name: %v", err)
	}
	next := r.node(r.url, func(c *Config) { c.Files.Cache = cache })
	must(t, errors.Join(next.cluster.bucket.audit(t.Context()), r.uncached(next, old, newest)))
	r.wantLost(next, 0, 1)
}

func TestFullCacheKeepsWhatTheReplicaLacksUntilItIsUploaded(t *testing.T) {
	r := newMemoryRig(t)
	small := func(c *Config) { c.Files.CacheBytes = 60_000 } // two files
	w := r.node(r.url, small)
	w.padding = 8000
	evicted, cached := w.file(t, 1, 3), w.file(t, 2, 3)
	must(t, w.publish(evicted, cached))
	replica := r.replicate()
	newest := w.file(t, 3, 3)
	must(t, errors.Join(w.publish(evicted, cached, newest), w.cluster.Close()))
	_, err := r.relocate(replica, Relocation{AllowMissing: true})
	must(t, err)

	r.address, r.store = replicaAddress, replica
	next := r.node(r.url, small, func(c *Config) { c.Files.Cache = w.cluster.bucket.Cache })
	next.padding = w.padding
	b := next.cluster.bucket
	found := b.cache.Keys()
	displace := func(first byte) {
		for n := range byte(3) {
			next.file(t, first+n, 3)
		}
	}
	displace(10)
	replica.SetFault(func(context.Context, string, string) error { return errSlowDown })
	wantError(t, "check in an outage", b.confirmFound(t.Context()), errSlowDown)
	replica.SetFault(nil)
	must(t, b.look(t.Context()))
	displace(20)
	must(t, b.confirmFound(t.Context()))
	r.wantLost(next, 0, 1)
	displace(30)
	if len(found) != 2 || slices.ContainsFunc(found, b.cache.Has) {
		t.Errorf("got the copies %v, want none of the two confirmed ones, %v", b.cache.Keys(), found)
	}
	must(t, r.uncached(next, evicted, cached, newest))
}

func TestRelocationIsRefusedIfANodeHasRunDuringItsCheck(t *testing.T) {
	r := newMemoryRig(t)
	w := r.node(r.url)
	old := r.replace(w, host.File{})
	name, replica := r.nameOf(w, old), r.replicate()
	must(t, errors.Join(w.cluster.Leave(t.Context()), w.cluster.Close()))
	checking, stopped := make(chan struct{}), make(chan struct{})
	pause := sync.OnceFunc(func() {
		close(checking)
		<-stopped
	})
	replica.SetFault(func(_ context.Context, _, asked string) error {
		if asked == name {
			pause()
		}
		return nil
	})
	relocated := start(func() error {
		_, err := r.relocate(replica, Relocation{})
		return err
	})
	<-checking
	between := r.node(r.url)
	must(t, errors.Join(between.publish(old, between.file(t, 7, 3)), between.cluster.Leave(t.Context()), between.cluster.Close()))
	close(stopped)
	wantError(t, "relocation", <-relocated, host.ErrInUse)
	_, err := r.relocate(replica, Relocation{})
	wantError(t, "its repeat", err, host.ErrCorrupt)
	_, err = r.relocate(r.replicate(), Relocation{})
	must(t, err)
}

func TestOnlySoManyReadsWaitForTheBucket(t *testing.T) {
	r := newMemoryRig(t)
	first := r.node(r.url)
	cold := r.replace(first, host.File{})
	w := r.node(r.url)
	cached := w.file(t, 7, 3)
	must(t, errors.Join(w.publish(cold, cached), w.read(cached)))
	b, back := w.cluster.bucket, make(chan struct{})
	resume := sync.OnceFunc(func() { close(back) })
	defer resume()
	r.memory.SetFault(func(context.Context, string, string) error {
		<-back
		return nil
	})
	b.outage.note(errSlowDown)
	const surplus = 10
	ended := make(chan error, waitersMax+surplus)
	for range cap(ended) {
		go func() { ended <- w.read(cold) }()
	}
	livetest.Eventually(t, "the surplus reads end", func() bool { return len(ended) == surplus })
	for range surplus {
		if err := <-ended; err == nil || errors.Is(err, host.ErrCorrupt) || !strings.Contains(err.Error(), "SlowDown") {
			t.Fatalf("got %v, want the answer of the bucket", err)
		}
	}
	must(t, w.read(cached))
	resume()
	for range waitersMax {
		must(t, <-ended)
	}
	must(t, r.uncached(w, cold))
}

//go:build integration

package postgres

// Goal: files stay whole in a bucket that is slow, away or wrong, and no database deletes what another one needs.
// Method: SeaweedFS behind a proxy, and a real database. The tests do the regular work of a node themselves.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/host/hosttest"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	buckets "github.com/holdfast-io/holdfast/internal/testkit/crashtest/bucket"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/bucket/buckettest"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func TestBucket(t *testing.T) {
	fulltest.Slow(t, "starts SeaweedFS")
	newURL(t) // skips without PostgreSQL
	s3Server := buckets.ForTest(t)
	for name, test := range map[string]func(bucketRig){
		"KeepsTheContractOfAHost":             bucketRig.conformance,
		"FilesMoveWhenAllNodesNameIt":         bucketRig.switching,
		"SwitchKeepsALaterFormat":             bucketRig.switchAfterRaise,
		"LaterFormatKeepsTheBucket":           bucketRig.raiseAfterSwitch,
		"UnfitNodesAreRefused":                bucketRig.refusals,
		"OutageSendsFilesToTheDatabase":       bucketRig.outage,
		"CutsAndFlippedBytesChangeNoFile":     bucketRig.faults,
		"DamageIsMendedOrReported":            bucketRig.damage,
		"CacheIsFilledWithinItsLimit":         bucketRig.caching,
		"ObjectsGoAfterTheirTime":             bucketRig.garbage,
		"EachMomentIsABackupThatDeletesNone":  bucketRig.recovery,
		"CopyWithThePresentTokenLosesIt":      bucketRig.freshCopy,
		"DumpIsForeignWhileTheOriginalIsDown": bucketRig.dump,
		"ClaimOutlivesALateRenewal":           bucketRig.lateRenewal,
		"ClaimEndsThatOfAFreshCopy":           bucketRig.claimedCopy,
		"ShorterKeepWaitsForTheLongerOne":     bucketRig.shorterKeep,
		"RefusedDeletionHoldsUpNoOther":       bucketRig.refusedDeletion,
		"StopGivesAShorterKeepNoHeadStart":    bucketRig.shorterKeepAfterStop,
		"LateNodeWritesNoFirstClaim":          bucketRig.lateNode,
		"SiteReadsIt":                         bucketRig.site,
	} {
		t.Run(name, func(t *testing.T) {
			r := bucketRig{T: t, url: newURL(t), address: s3Server.Address(name), proxy: buckettest.NewProxy(t, s3Server), clock: new(clock)}
			r.store = r.proxy.Client(name)
			test(r)
		})
	}
}

func (r bucketRig) want(w *writer, state string, inDatabase, inBucket int) {
	r.Helper()
	_ = w.cluster.bucket.look(r.Context()) // the status has its error
	must(r, w.cluster.bucket.count(r.Context()))
	if f := w.cluster.Files(); f.State != state || f.InDatabase != inDatabase || f.InBucket != inBucket {
		r.Fatalf("got %+v, want %s with %d files in the database and %d in the bucket", f, state, inDatabase, inBucket)
	}
}

// collect lets some time pass for the tables of the bucket, and does the work of a node whose probation is over.
func (r bucketRig) collect(w *writer, later time.Duration) {
	r.Helper()
	r.clock.ahead.Add(int64(probation))
	shift := fmt.Sprintf("interval '%d s'", int(max(later, renewEvery).Seconds()))
	w.run(r, `UPDATE store_object SET dropped = dropped - `+shift+`; UPDATE bucket SET claimed = claimed - `+shift+`, renewed = renewed - `+shift+`, wanted = wanted - `+shift)
	must(r, errors.Join(w.files().sweep(), w.cluster.bucket.look(r.Context()), w.cluster.bucket.collect(r.Context())))
}

// replace publishes a new file in place of an old one.
func (r bucketRig) replace(w *writer, old host.File) host.File {
	r.Helper()
	file := w.file(r.T, old.ID.Random[0]+1, 3)
	must(r, w.publish(file))
	w.files().Remove(old.ID)
	return file
}

func (r bucketRig) conformance() {
	hosttest.Run(r.T, hosttest.Harness{
		Open: func(d *hosttest.Data) (_ host.Host, err error) {
			k, ok := d.Kept.(*kept)
			if !ok {
				k = &kept{url: newURL(r)}
				d.Kept = k
			} else {
				k.cluster.Close()
			}
			config := Config{URL: k.url, Partitions: d.Identity.Partitions, Groups: 1, FrameBytesMax: d.FrameBytesMax, Logger: quiet}
			if !ok || k.cluster.format.Reader() >= msg.FormatRows { // older data is refused
				r.config(&config)
			}
			if k.cluster, err = Open(r.Context(), config); err != nil {
				return nil, err
			}
			r.Cleanup(func() { k.cluster.Close() })
			h, err := openGroup(k.cluster)
			if err != nil {
				return nil, err
			}
			return switching{h.(*group)}, nil
		},
	})
	if len(r.objects()) == 0 {
		r.Error("no file has gone to the bucket")
	}
}

// switching is a log group whose cluster switches when its files are first used: some cases need an older format.
type switching struct{ *group }

func (s switching) Files() host.Files {
	if s.cluster.bucket != nil && s.cluster.format.Reader() >= msg.FormatRows {
		_ = s.cluster.bucket.look(s.ctx) // the count of objects shows a failure
	}
	return s.group.Files()
}

func (r bucketRig) switching() {
	old := own(r.T, r.url, withRows, func(c *Config) { c.Address = "old:7071" })
	old.padding = 3000
	small, large := old.file(r.T, 1, 2), old.file(r.T, 2, 3*readAtOnce+1)
	must(r, old.publish(small, large))
	w := r.node(r.url)
	other := join(r.T, r.url, r.config, func(c *Config) { c.Files.Address += "/other" })
	elsewhere := r.node(r.url, func(c *Config) { c.Files.Bucket = r.proxy.Client("elsewhere") })
	must(r, errors.Join(w.open(), w.acquire()))
	early := w.file(r.T, 3, 1)
	must(r, w.publish(small, large, early))
	for _, obstacle := range []*writer{old, other, elsewhere} {
		r.want(w, answer.FilesWaiting, 3, 0)
		if problem := w.cluster.Files().Problem; strings.Contains(problem, "old:7071") != (obstacle == old) {
			r.Errorf("got %q, want the nodes that lack the flag", problem)
		}
		must(r, obstacle.cluster.Close())
	}
	r.wantObjects(0)

	r.want(w, answer.FilesActive, 3, 0)
	must(r, w.publish(small, large, early, w.file(r.T, 4, 1)))
	r.want(w, answer.FilesActive, 3, 1)
	moved := start(func() error { return w.cluster.bucket.moveFiles(r.Context()) })
	for len(moved) == 0 && w.number(r, `SELECT count(*) FROM store_slice`) > 0 {
		must(r, w.read(large))
	}
	must(r, <-moved)
	r.want(w, answer.FilesActive, 0, 4)
	if rows, format := w.number(r, `SELECT count(*) FROM store_slice`), w.number(r, `SELECT format FROM cluster`); rows != 0 || format != msg.FormatBucket || host.ReaderOf(w.group()) != msg.FormatRows {
		r.Errorf("got %d slices, format %d and reader %d; want 0, 5 and 3", rows, format, host.ReaderOf(w.group()))
	}
	next := r.node(r.url)
	must(r, errors.Join(r.uncached(next, small, large, early), next.publish(large)))
}

func (r bucketRig) switchAfterRaise() {
	plain := join(r.T, r.url)
	must(r, plain.cluster.format.Raise(r.Context(), msg.FormatFacts))
	must(r, join(r.T, r.url).cluster.Close()) // the format alone asks for no bucket
	must(r, plain.cluster.Close())
	w := r.node(r.url)
	r.want(w, answer.FilesActive, 0, 0)
	r.wantBucketWithFacts(w)
}

func (r bucketRig) raiseAfterSwitch() {
	w := r.node(r.url)
	r.want(w, answer.FilesActive, 0, 0)
	must(r, w.cluster.format.Raise(r.Context(), msg.FormatFacts))
	r.wantBucketWithFacts(w)
}

func (r bucketRig) wantBucketWithFacts(w *writer) {
	if format, reader := w.number(r, `SELECT format FROM cluster`), r.node(r.url).cluster.format.Reader(); format != msg.FormatFacts || reader != msg.FormatFacts {
		r.Errorf("got format %d and reader %d, want 6", format, reader)
	}
	wantRefusal(r.T, Config{URL: r.url}, "the files of the cluster are in a bucket")
}

// flawed is a bucket that ignores ranges, refuses all conditions, or keeps one object.
type flawed struct {
	host.Bucket
	ranges, conditions bool
	kept               string // the end of a name
}

func (f flawed) Range(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	if f.ranges {
		offset = 0
	}
	return f.Bucket.Range(ctx, name, offset, length)
}

func (f flawed) Replace(ctx context.Context, name string, content []byte, version string) (string, error) {
	if f.conditions {
		return "", host.ErrInUse
	}
	return f.Bucket.Replace(ctx, name, content, version)
}

func (f flawed) Delete(ctx context.Context, name string) error {
	if f.kept != "" && strings.HasSuffix(name, f.kept) {
		if _, limited := ctx.Deadline(); !limited {
			return errors.New("a deletion without an answer would hold up all others")
		}
		return fs.ErrPermission
	}
	return f.Bucket.Delete(ctx, name)
}

func (r bucketRig) refusals() {
	refused := func(url, want string, change func(*Config)) {
		r.Helper()
		c := Config{URL: url}
		r.config(&c)
		change(&c)
		wantRefusal(r.T, c, want)
	}
	r.proxy.IgnoreConditions(true)
	refused(r.url, "it ignores the conditions of writes", func(*Config) {})
	r.proxy.IgnoreConditions(false)
	refused(r.url, "it ignores the header Range", func(c *Config) { c.Files.Bucket = flawed{Bucket: r.store, ranges: true} })
	refused(r.url, "it refuses a write with the right If-Match", func(c *Config) { c.Files.Bucket = flawed{Bucket: r.store, conditions: true} })
	older := newURL(r)
	own(r.T, older)
	refused(older, "start once without --files", func(*Config) {})
	join(r, older, func(c *Config) { c.Reader = msg.FormatServedMin }) // the format alone converts nothing
	refused(older, "start once without --files", func(*Config) {})
	r.wantObjects(0)

	w := r.node(r.url)
	refused(r.url, "lacks the objects of this cluster", func(c *Config) { c.Files.Bucket = r.proxy.Client("empty") })
	must(r, w.publish(w.file(r.T, 1, 1)))
	refused(r.url, "start with --files "+r.address, func(c *Config) { c.Files = BucketConfig{} })
	refused(r.url, "start with --files "+r.address, func(c *Config) { c.Files.Address += "/other" })
	refused(r.url, "check the encryption keys", func(c *Config) { c.KeyCheck = lacksKey("1-") })
	refused(r.url, "lacks the objects of this cluster", func(c *Config) { c.Files.Bucket = r.proxy.Client("empty") })
	ended, cancel := context.WithTimeout(r.Context(), 0)
	defer cancel()
	if err := w.cluster.bucket.checkSamples(ended, make([]*object, 1)); err == nil || errors.Is(err, context.DeadlineExceeded) {
		r.Errorf("got %v after the time for the check, want an error that is not taken for one of the database", err)
	}
	r.proxy.SetDown(true)
	refused(r.url, "use the bucket", func(*Config) {})
	join(r.T, r.url, r.config, func(c *Config) { c.Lineage = w.cluster.Lineage() })
}

func (r bucketRig) outage() {
	w := r.node(r.url)
	w.padding = 8000
	cached := w.file(r.T, 1, 2)
	must(r, w.publish(cached))
	cold := join(r.T, r.url, r.config, func(c *Config) { c.bucketTimeout = 300 * time.Millisecond })
	w.cluster.config.bucketTimeout = 300 * time.Millisecond
	r.proxy.SetDown(true)
	first := w.file(r.T, 2, 300)
	puts := r.proxy.Requests(http.MethodPut)
	second := w.file(r.T, 3, 1)
	must(r, errors.Join(w.publish(cached, first, second), w.read(cached), w.read(first), w.read(second)))
	if r.want(w, answer.FilesUnreachable, 2, 1); r.proxy.Requests(http.MethodPut) > puts+1 { // the first one may have been on its way
		r.Error("the second file has waited for the bucket, too")
	}

	waiting, closed := start(func() error { return cold.read(cached) }), join(r.T, r.url, r.config, func(c *Config) { c.Lineage = w.cluster.Lineage() })
	ended := start(func() error { return closed.read(cached) })
	livetest.Eventually(r, "reads that wait", func() bool {
		return cold.cluster.Files().State == answer.FilesUnreachable && closed.cluster.Files().CacheMisses > 0
	})
	if err := cold.cluster.Warm(r.Context(), 0, 1); err == nil || cold.cluster.Warm(r.Context(), 0, 0) == nil || w.cluster.Warm(r.Context(), 0, 1) != nil {
		r.Error("got no error of Warm at a node that lacks the file, or one at the node that has it")
	}
	must(r, closed.group().Close())
	wantError(r.T, "read of a closed host", <-ended, fs.ErrClosed)
	r.proxy.SetDelay(500 * time.Millisecond) // longer than the first attempt of a read may take
	r.proxy.SetDown(false)
	w.cluster.config.bucketTimeout = time.Minute
	must(r, <-waiting)
	r.proxy.SetDelay(0)
	r.want(w, answer.FilesActive, 2, 1)
	must(r, w.cluster.bucket.moveFiles(r.Context()))
	r.want(w, answer.FilesActive, 0, 3)
	must(r, r.uncached(w, cached, first, second))
}

func (r bucketRig) faults() {
	w := r.node(r.url)
	w.padding = 2000
	r.proxy.SetFaults(1, 20)
	var list []host.File
	for name := byte(1); name < 30 || len(r.proxy.Faults()) < 5; name++ {
		list = append(list, w.file(r.T, name, 1+int(name)%5))
		must(r, errors.Join(w.publish(list...), r.uncached(w, list[len(list)-1], list[len(list)/2])))
		_ = w.cluster.bucket.look(r.Context()) // it may meet a fault
	}
	r.proxy.SetFaults(0, 0)
	must(r, errors.Join(w.cluster.bucket.look(r.Context()), w.cluster.bucket.count(r.Context()), w.cluster.bucket.moveFiles(r.Context())))
	r.want(w, answer.FilesActive, 0, len(list))
	must(r, r.uncached(w, list...))
}

func (r bucketRig) damage() {
	w := r.node(r.url)
	file := w.file(r.T, 1, 3)
	must(r, w.publish(file))
	name := r.objects()[0]
	whole, _, err := r.store.Get(r.Context(), name)
	must(r, err)
	flipped := slices.Clone(whole)
	flipped[len(flipped)-1]++
	cached := filepath.Join(w.cluster.bucket.Cache, "0", strings.TrimPrefix(name, w.cluster.bucket.prefix))
	for n, wrong := range [][]byte{flipped, whole[:len(whole)-1], whole[:1]} {
		must(r, r.store.Put(r.Context(), name, whole))
		w.cluster.bucket.tasks.Wait()
		w.cluster.bucket.cache.Remove(w.cluster.bucket.cache.Keys()...)
		must(r, w.cluster.Warm(r.Context(), 0, 1))
		misses := w.cluster.Files().CacheMisses
		must(r, errors.Join(os.WriteFile(cached, wrong, 0o600), w.read(file)))
		if got := w.cluster.Files().CacheMisses; got != misses+1 {
			r.Errorf("damage %d: got %d misses, want %d", n, got, misses+1)
		}
		w.cluster.bucket.tasks.Wait()
		must(r, r.store.Put(r.Context(), name, wrong))
		wantError(r.T, "read of a damaged object", r.uncached(w, file), host.ErrCorrupt)
		w.cluster.bucket.tasks.Wait()
		wantError(r.T, "Warm with a damaged object", w.cluster.Warm(r.Context(), 0, 1), host.ErrCorrupt)
	}
	wantError(r.T, "claim with a short object", w.cluster.ClaimFiles(r.Context()), host.ErrCorrupt)
	must(r, r.store.Delete(r.Context(), name))
	if err := r.uncached(w, file); !errors.Is(err, host.ErrCorrupt) || !strings.Contains(err.Error(), name) {
		r.Errorf("read of a missing object: got %v, want ErrCorrupt with its name", err)
	}
	wantError(r.T, "claim with a missing object", w.cluster.ClaimFiles(r.Context()), host.ErrCorrupt)
	w.cluster.bucket.tasks.Wait()
	wantError(r.T, "Warm with a missing object", w.cluster.Warm(r.Context(), 0, 1), host.ErrCorrupt)

	must(r, errors.Join(r.store.Put(r.Context(), name, whole), r.store.Put(r.Context(), w.cluster.bucket.claimName(), []byte("<html>Back soon</html>"))))
	r.want(w, answer.FilesUnreachable, 0, 1)
	must(r, errors.Join(w.cluster.ClaimFiles(r.Context()), r.uncached(w, file)))
	r.want(w, answer.FilesActive, 0, 1)
}

func (r bucketRig) caching() {
	w := r.node(r.url)
	w.padding = 8000
	small, large, other := w.file(r.T, 1, 2), w.file(r.T, 2, 200), w.file(r.T, 3, 201)
	must(r, w.publish(small, large, other))
	next := r.node(r.url, func(c *Config) { c.Files.CacheBytes = 2 << 20 })
	b := next.cluster.bucket
	misses := func(file host.File) int64 {
		before := b.misses.Load()
		_, err := next.files().Read(file.ID, 1, 1)
		must(r, err)
		b.tasks.Wait()
		return b.misses.Load() - before
	}
	must(r, next.cluster.Warm(r.Context(), 0, 0.5))
	if got := []int64{misses(small), misses(large), misses(large)}; !slices.Equal(got, []int64{0, 1, 0}) {
		r.Errorf("got the misses %v, want 0 for the warmed file, and 1 and 0 for one that follows", got)
	}
	var total int64
	for range 2 * missesToFollow {
		total += misses(other)
	}
	if total != missesToFollow || b.cache.Used() > 2<<20 {
		r.Errorf("got %d misses and %d bytes in a full cache, want %d and at most its limit", total, b.cache.Used(), missesToFollow)
	}
	must(r, next.publish(small))
	next.files().Remove(large.ID)
	next.files().Remove(other.ID)
	must(r, errors.Join(next.group().Purge(r.Context(), 1), w.cluster.bucket.prune(r.Context())))
	if owner, earlier := b.cache.Used(), w.cluster.Files().CacheBytes; owner > 20_000 || earlier > 20_000 {
		r.Errorf("got %d and %d bytes in the caches after a purge, want only the small file", owner, earlier)
	}
}

func (r bucketRig) garbage() {
	w := r.node(r.url)
	b := w.cluster.bucket
	old := r.replace(w, host.File{})
	r.collect(w, 2*keep)
	file := r.replace(w, old)
	unpublished := w.file(r.T, 9, 1)
	strays := []string{b.prefix + "0400000000000000", b.prefix + "04-notes", "another-cluster-0400000000000000"}
	for _, name := range strays {
		must(r, r.store.Put(r.Context(), name, []byte("x")))
	}
	w.run(r, `UPDATE bucket SET round = 3`)
	r.collect(w, 0)
	r.collect(w, keep-5*time.Minute)
	r.wantObjects(6)
	r.collect(w, 5*time.Minute)
	if left := r.objects(); len(left) != 4 || slices.Contains(left, strays[0]) || w.number(r, `SELECT count(*) FROM store_object`) != 2 {
		r.Errorf("got %v, want the two files and the two objects of others", left)
	}
	must(r, r.uncached(w, file, unpublished))
}

// primary returns a database of its own, and its first node with one file.
func (r bucketRig) primary() (*database.Server, *writer, host.File) {
	db := database.ForTest(r, "wal_keep_size=256MB")
	w := r.node(db.URL())
	return db, w, r.replace(w, host.File{})
}

func (r bucketRig) standby(db *database.Server) *database.Server {
	copied, err := db.NewStandby(r.Context())
	must(r, err)
	r.Cleanup(func() { _ = copied.Remove() })
	return copied
}

// recovery restores two moments from one state of the database: one within the time to keep, and one before it.
func (r bucketRig) recovery() {
	db, w, first := r.primary()
	expired, restored := r.standby(db), r.standby(db)
	expired.Stop()
	restored.Stop()
	moment := func() (now time.Time) {
		must(r, w.cluster.pool.QueryRow(r.Context(), `SELECT clock_timestamp()`).Scan(&now))
		return now
	}
	tooEarly := moment()
	second := r.replace(w, first)
	r.collect(w, 0)
	r.collect(w, keep/2)
	wanted := moment()
	third := r.replace(w, second)
	r.collect(w, 0)
	r.collect(w, keep-10*time.Minute)
	r.wantObjects(2)
	must(r, errors.Join(expired.RecoverTo(r.Context(), tooEarly), restored.RecoverTo(r.Context(), wanted)))

	hopeless := r.node(expired.URL(), func(c *Config) { c.Lineage = w.cluster.Lineage() })
	wantError(r.T, "claim of a moment that is too old", hopeless.cluster.ClaimFiles(r.Context()), host.ErrCorrupt)

	back := r.node(restored.URL())
	back.wantManifest(r.T, second)
	must(r, r.uncached(back, second))
	own := back.file(r.T, 7, 1)
	must(r, back.publish(own))
	back.files().Remove(second.ID)
	for range 3 {
		r.collect(back, 2*keep)
		must(r, back.cluster.bucket.moveFiles(r.Context()))
	}
	r.want(back, answer.FilesForeign, 1, 0)
	r.wantObjects(2)
	r.want(w, answer.FilesActive, 0, 1)

	must(r, errors.Join(back.cluster.ClaimFiles(r.Context()), back.cluster.bucket.moveFiles(r.Context())))
	r.want(back, answer.FilesActive, 0, 1)
	r.collect(w, 2*keep)
	r.want(w, answer.FilesForeign, 0, 1)
	back.run(r, `INSERT INTO store_object VALUES (1, NULL, 'epoch')`)
	must(r, r.store.Put(r.Context(), back.cluster.bucket.name(1), []byte("dropped long ago")))
	for _, name := range r.objects() {
		var key [1]byte
		_, err := fmt.Sscanf(name[len(name)-16:], "%02x", &key[0])
		must(r, errors.Join(err, back.cluster.bucket.noteDropped(r.Context()), back.cluster.bucket.noteStrays(r.Context(), key[0])))
	}
	r.collect(back, keep-10*time.Minute)
	r.wantObjects(4)
	must(r, r.uncached(w, third))
	r.collect(back, 10*time.Minute)
	r.wantObjects(1)
	must(r, r.uncached(back, own))
}

func (r bucketRig) freshCopy() {
	db, w, _ := r.primary()
	r.collect(w, 0)
	w.run(r, `UPDATE bucket SET renewed = 'epoch'`)
	copied := r.standby(db)
	must(r, copied.Promote())
	twin := r.node(copied.URL())
	r.clock.ahead.Add(int64(renewEvery))
	must(r, errors.Join(twin.cluster.bucket.collect(r.Context()), w.cluster.bucket.collect(r.Context())))
	r.collect(twin, 2*keep)
	r.want(twin, answer.FilesForeign, 0, 1)
	r.want(w, answer.FilesActive, 0, 1)
}

func (r bucketRig) claimedCopy() {
	db, w, _ := r.primary()
	copied := r.standby(db)
	must(r, copied.Promote())
	twin := r.node(copied.URL())
	must(r, twin.cluster.ClaimFiles(r.Context()))
	r.collect(w, 0)
	r.want(w, answer.FilesForeign, 0, 1)
	r.want(twin, answer.FilesActive, 0, 1)
}

func (r bucketRig) shorterKeep() {
	long := r.node(r.url, func(c *Config) { c.Files.Keep = 10 * keep })
	w := r.node(r.url)
	r.collect(w, 20*keep)
	r.replace(w, r.replace(w, host.File{}))
	r.collect(w, 0)
	must(r, long.cluster.Close())
	r.collect(w, 9*keep)
	r.wantObjects(2)
	for _, want := range []time.Duration{10 * keep, keep} {
		if r.want(w, answer.FilesActive, 0, 1); w.cluster.Files().KeepMS != want.Milliseconds() {
			r.Errorf("got %+v, want to keep objects for %v", w.cluster.Files(), want)
		}
		r.collect(w, keep)
	}
	r.wantObjects(1)
}

func (r bucketRig) shorterKeepAfterStop() {
	long := r.node(r.url, func(c *Config) { c.Files.Keep = 10 * keep })
	long.run(r, `UPDATE bucket SET wanted = 'epoch', claimed = 'epoch'`)
	must(r, long.cluster.Close())
	w := r.node(r.url)
	r.collect(w, 9*keep)
	if r.want(w, answer.FilesActive, 0, 0); w.cluster.Files().KeepMS != (10 * keep).Milliseconds() {
		r.Errorf("got %+v, want to keep objects for %v", w.cluster.Files(), 10*keep)
	}
}

// lateNode lets nodes join between the switch and the first claim.
func (r bucketRig) lateNode() {
	first := join(r.T, r.url, withRows, r.config)
	obstacle, err := first.cluster.bucket.trySwitch(r.Context())
	must(r, errors.Join(obstacle, err))
	elsewhere := r.proxy.Client("late")
	r.want(r.node(r.url, func(c *Config) { c.Files.Bucket = elsewhere }), answer.FilesWaiting, 0, 0)
	if names, err := elsewhere.Names(r.Context(), ""); err != nil || len(names) > 0 {
		r.Errorf("got %v and %v, want no object in the wrong bucket", names, err)
	}
	must(r, first.cluster.Close())
	w := r.node(r.url)
	must(r, w.cluster.ClaimFiles(r.Context()))
	r.collect(w, 0)
	r.want(w, answer.FilesActive, 0, 0)
}

func (r bucketRig) refusedDeletion() {
	w := r.node(r.url, func(c *Config) { c.Files.Bucket = flawed{Bucket: r.store, kept: "0000000000000001"} })
	w.run(r, `INSERT INTO store_object SELECT n, NULL, 'epoch'::timestamptz + n * interval '1 s' FROM generate_series(1, 300) n; UPDATE bucket SET claimed = 'epoch'`)
	wantError(r.T, "deletion", w.cluster.bucket.deleteGarbage(r.Context()), fs.ErrPermission)
	if left := w.number(r, `SELECT sum(key) FROM store_object`); left != 1 {
		r.Errorf("got keys with the sum %d, want only 1", left)
	}
}

func (r bucketRig) dump() {
	db, w, file := r.primary()
	must(r, w.cluster.Close())
	text, err := db.Dump(schemaDefault)
	must(r, err)
	other := database.ForTest(r).URL()
	join(r.T, other+"?schema=loader").run(r, string(text)+"SET search_path = loader")
	twin := r.node(other)
	r.collect(twin, 2*keep)
	r.want(twin, answer.FilesForeign, 0, 1)
	must(r, r.uncached(twin, file))
	r.want(r.node(db.URL()), answer.FilesActive, 0, 1)
}

// hesitant is a bucket that fails one conditional write, and can make it later.
type hesitant struct {
	host.Bucket
	fails atomic.Bool
	late  func()
}

func (h *hesitant) Replace(ctx context.Context, name string, content []byte, version string) (string, error) {
	if h.fails.Swap(false) {
		h.late = func() { _, _ = h.Bucket.Replace(context.WithoutCancel(ctx), name, content, version) }
		return "", context.DeadlineExceeded
	}
	if h.late != nil {
		h.late()
	}
	return h.Bucket.Replace(ctx, name, content, version)
}

func (r bucketRig) lateRenewal() {
	h := &hesitant{Bucket: r.store}
	w := r.node(r.url, func(c *Config) { c.Files.Bucket = h })
	h.fails.Store(true)
	r.clock.ahead.Add(int64(probation))
	w.run(r, `UPDATE bucket SET renewed = 'epoch'`)
	wantError(r.T, "renewal", w.cluster.bucket.collect(r.Context()), context.DeadlineExceeded)
	for range 3 {
		r.collect(w, 0)
		r.want(w, answer.FilesActive, 0, 0)
	}
}

func (r bucketRig) site() {
	r.Setenv("TMPDIR", r.TempDir())
	w := r.node(r.url)
	file := r.replace(w, host.File{})
	must(r, w.cluster.Close())
	s, err := OpenSite(r.Context(), r.url)
	must(r, err)
	if _, err := s.Hosts(r.Context()); !errors.Is(err, host.ErrIncompatible) || !strings.Contains(err.Error(), "s3.Files()") {
		r.Errorf("got %v, want the advice to pass s3.Files()", err)
	}
	s.OpenBucket = func(address string) (host.Bucket, error) { return r.proxy.Client(path.Base(address)), nil }
	hosts, err := s.Hosts(r.Context())
	must(r, err)
	must(r, errors.Join((&writer{cluster: s.cluster, log: hosts[0].Log()}).read(file), hosts[0].Close()))
	s.Close()
	if left, _ := filepath.Glob(filepath.Join(os.TempDir(), "*", "*", "*")); len(left) != 1 || host.ReaderOf(hosts[0]) != msg.FormatRows {
		r.Errorf("got %v in the cache and reader %d, want only the lock, and 3", left, host.ReaderOf(hosts[0]))
	}
}

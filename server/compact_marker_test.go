//go:build integration

package server

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/base/simdisk"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program"
	"github.com/holdfast-io/holdfast/internal/store/backup"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Goal: deleted data leaves every file, on request and after an erasure, and other data stays. Method: a random
// marker in keys, values and messages, and a search of all bytes.

var (
	secrets    = holdfast.NewEntity[string]("secret")
	keepSecret = holdfast.NewUpdate[string, int](secrets, "keep") // "" deletes it; the result is the length before
	passSecret = holdfast.NewUpdate[string, int](secrets, "pass") // sends it to "kept"
	echoSecret = holdfast.NewUpdate[string, string](secrets, "echo")
	wipeSecret = holdfast.NewUpdate[string, int](secrets, "wipe") // deletes it with Erases
)

// wiping sets Erases for the handler "wipe".
type wiping struct{ program.Program }

func (p wiping) Turn(ctx context.Context, t *msg.Turn) *msg.Outcome {
	o := p.Program.Turn(ctx, t)
	o.Erases = t.Message.Handler == "wipe"
	return o
}

func startSecrets(t *testing.T, configs ...Config) (servers []*runningServer) {
	type update = *holdfast.UpdateContext[string]
	keep := func(ctx update, text string) (int, error) {
		before := len(ctx.State)
		if ctx.State = text; text == "" {
			ctx.Delete()
		}
		return before, nil
	}
	for _, c := range configs {
		c.MemoryBytesMax = MemoryOff
		c.App = holdfast.NewApp("secrets", keepSecret.Handle(keep), wipeSecret.Handle(keep),
			echoSecret.Handle(func(_ update, text string) (string, error) { return text, nil }),
			passSecret.Handle(func(ctx update, text string) (int, error) { keepSecret.Send(ctx, "kept", text); return 0, nil }))
		servers = append(servers, startServer(t, c, func(s *Server) {
			withKeys := s.wrap
			s.wrap = func(p program.Program) program.Program { return withKeys(wiping{p}) }
			if c.Host != nil { // in virtual time
				s.config.Listen = ListenOff
			}
		}))
	}
	for _, s := range servers {
		s.waitReady()
	}
	return servers
}

func (r *runningServer) secret(u holdfast.Update[string, string, string, int], key, text string) int {
	r.t.Helper()
	before, err := u.Call(r.Client().With(r.t.Context()), key, text)
	if err != nil {
		r.t.Fatal(err)
	}
	return before
}

// plantMarker returns a new marker, which entities of several partitions have sent to the entity "kept".
func (r *runningServer) plantMarker() string {
	marker := rand.Text()
	r.secret(keepSecret, "other", "stays")
	for n := range 8 {
		r.secret(passSecret, fmt.Sprint(n), marker[:13]+strings.Repeat(" ", 200)+marker) // compression splits it
		livetest.Eventually(r.t, "the message has arrived", func() bool { return r.secret(keepSecret, "kept", "x") > 1 })
	}
	r.secret(keepSecret, "kept", marker[:13]+strings.Repeat(" ", 200)+marker)
	return marker
}

// compactAll returns when a compaction has ended. A slow replica or a new leader may make a request fail.
func (r *runningServer) compactAll(query string) {
	r.t.Helper()
	for range 5 {
		status, text := r.ask("POST", "/v1/compact"+query, "")
		if status == http.StatusOK {
			return
		}
		r.t.Log(status, text)
	}
	r.t.Fatal("no compaction has ended")
}

// awaitCompacted waits until the server has finished its compactions by itself.
func (r *runningServer) awaitCompacted() {
	r.t.Helper()
	for end := time.Now().Add(3 * time.Minute); ; time.Sleep(50 * time.Millisecond) {
		if _, text := r.ask("GET", "/v1/compact", ""); text == `{"pending_seconds":0}` {
			return
		} else if time.Now().After(end) {
			r.t.Fatalf("got %s, want no pending erasure", text)
		}
	}
}

func wantMarkerGone(t *testing.T, marker string, schema *database.Schema, configs ...Config) {
	t.Helper()
	if places := placesWith(t, marker, schema, configs...); len(places) > 0 {
		t.Errorf("the marker is still in %q", places)
	}
}

func onEachStorage(t *testing.T, test func(*testing.T, *database.Schema, []Config)) {
	t.Run("single", func(t *testing.T) { test(t, nil, []Config{{DataDir: t.TempDir(), Partitions: 4}}) })
	t.Run("replicas", func(t *testing.T) {
		fulltest.Slow(t, "waits for elections in real time")
		configs := replicaConfigs(t)
		test(t, nil, configs[:])
	})
	t.Run("cluster", func(t *testing.T) {
		fulltest.Slow(t, "starts a real database")
		schema, c := newSchema(t, database.ForTest(t))
		test(t, schema, []Config{c, c})
	})
}

func TestCompactionRemovesDeletedDataFromEveryFile(t *testing.T) {
	t.Parallel()
	onEachStorage(t, func(t *testing.T, schema *database.Schema, configs []Config) {
		servers := startSecrets(t, configs...)
		s := servers[0]
		marker := s.plantMarker()
		wantIn := func(parts ...string) {
			places := strings.Join(placesWith(t, marker, schema, configs...), " ")
			if !slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(places, part) }) {
				t.Errorf("the marker is in %q, want one of %q", places, parts)
			}
		}
		wantIn(".segment", "frame")
		s.compactAll("")
		wantIn("rows-")
		keep := "/v1/entities/secret/" + marker + "/keep"
		if len(configs) > 1 { // a forwarded request gets an identity, whose answer keeps the key for the retention
			keep = "/v1/entities/secret/plain/keep"
		}
		s.expect("POST", keep, `"`+marker+`"`, 200, "")
		s.compactAll("")
		s.secret(keepSecret, "kept", "")
		s.expect("POST", keep, `""`, 200, "") // without an identity, its mark has the key
		s.compactAll("")
		wantMarkerGone(t, marker, schema, configs...)

		marker = s.plantMarker()
		s.secret(keepSecret, "kept", "")
		busy, stop := context.WithCancel(t.Context())
		var writing sync.WaitGroup
		writing.Go(func() {
			for busy.Err() == nil {
				_, _ = keepSecret.Call(s.Client().With(busy), rand.Text(), "load") // the last one is cancelled
			}
		})
		s.compactAll("")
		stop()
		writing.Wait()
		wantMarkerGone(t, marker, schema, configs...)
		endAll(t, servers...)
		servers = startSecrets(t, configs...)
		if got := servers[0].secret(keepSecret, "other", ""); got != len("stays") {
			t.Errorf("another entity has %d bytes", got)
		}
		endAll(t, servers...)
	})
}

func TestNextOwnerCompactsAnErasureByItself(t *testing.T) {
	t.Parallel()
	onEachStorage(t, func(t *testing.T, schema *database.Schema, configs []Config) {
		servers := startSecrets(t, configs...)
		marker := servers[0].plantMarker()
		servers[0].secret(wipeSecret, "kept", "")
		if len(servers) == 1 && servers[0].metric("holdfast_erasure_pending_seconds") == 0 {
			t.Error("the metric shows no erasure")
		}
		endAll(t, servers...) // one after the other, so the others take over
		for i := range configs {
			configs[i].CompactAfter = 200 * time.Millisecond
		}
		servers = startSecrets(t, configs...)
		servers[0].awaitCompacted()
		servers[0].awaitCompacted() // a log group may have got its notice after it was asked
		wantMarkerGone(t, marker, schema, configs...)
		endAll(t, servers...)
	})
}

func TestResumedCompactionReachesAllLogGroupsJustAfterAnErasure(t *testing.T) {
	fulltest.Slow(t, "starts a real database")
	t.Parallel()
	schema, c := newSchema(t, database.ForTest(t))
	s := startSecrets(t, c)[0]
	for _, key := range []string{"a", "b", "c", "d"} { // of several log groups
		marker := rand.Text()
		s.secret(keepSecret, key, marker)
		s.secret(wipeSecret, key, "")
		s.compactAll("?resume=true")
		s.says("GET", "/v1/compact", "", 200, `{"pending_seconds":0}`)
		wantMarkerGone(t, marker, schema, c)
	}
	endAll(t, s)
}

func TestCompactionNamesAReplicaThatIsDownAndEndsWhenItReturns(t *testing.T) {
	fulltest.Slow(t, "waits for a replica in real time")
	t.Parallel()
	configs := replicaConfigs(t)
	for i := range configs {
		configs[i].CompactAfter = time.Second
	}
	servers := startSecrets(t, configs[:]...)
	marker := servers[0].plantMarker()
	servers[0].compactAll("")
	endAll(t, servers[2])
	servers[0].secret(keepSecret, "kept", "")
	status, text := http.StatusServiceUnavailable, ""
	for attempt := 0; attempt < 5 && status >= 500; attempt++ {
		status, text = servers[0].ask("POST", "/v1/compact", "")
	}
	if status != 409 || !strings.Contains(text, "replica 3 at "+configs[2].Advertise) || placesWith(t, marker, nil, configs[2]) == nil {
		t.Errorf("got %d %s, want the name of the replica with the marker", status, text)
	}
	servers[2] = startSecrets(t, configs[2])[0]
	servers[0].awaitCompacted()
	wantMarkerGone(t, marker, nil, configs[:]...)
	endAll(t, servers...)
}

// newTarget returns the configuration of a backup to a new archive.
func (r *runningServer) newTarget() backup.Config {
	return backup.Config{To: backup.Location{Name: r.t.TempDir()}, Server: func(ctx context.Context, method, path string) (io.ReadCloser, error) {
		request, _ := http.NewRequestWithContext(ctx, method, "http://"+r.Addr()+path, nil)
		request.Close = true
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return nil, err
		}
		return response.Body, nil
	}}
}

func TestCompactionKeepsTheLogForABackupAndSaysSo(t *testing.T) {
	fulltest.Slow(t, "waits for a backup in real time")
	t.Parallel()
	c := Config{DataDir: t.TempDir(), Partitions: 2}
	s := startSecrets(t, c)[0]
	to := s.newTarget()
	backUp := func(ctx context.Context) {
		if err := backup.New(to).Run(ctx); err != nil {
			t.Error(err)
		}
	}
	s.secret(keepSecret, "other", "stays")
	backUp(t.Context())
	marker := s.plantMarker()
	s.secret(keepSecret, "kept", "")
	s.says("POST", "/v1/compact", "", 409, "holdfast backup forget")
	s.says("GET", "/v1/compact", "", 200, "the log is kept for the backup")
	backUp(t.Context())
	s.compactAll("?resume=True")
	wantMarkerGone(t, marker, nil, c)

	erased := s.plantMarker()
	s.says("POST", "/v1/compact", "", 409, "holdfast backup forget")
	s.secret(wipeSecret, "kept", "") // after the rows were rewritten
	backUp(t.Context())
	if status, _ := s.ask("POST", "/v1/compact?resume=true", ""); status != http.StatusOK {
		backUp(t.Context())
		s.compactAll("?resume=true")
	}
	wantMarkerGone(t, erased, nil, c)

	to.Follow = true
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() { defer close(ended); backUp(ctx) }()
	followed := s.plantMarker()
	s.secret(keepSecret, "kept", "")
	s.compactAll("")
	stop()
	<-ended
	wantMarkerGone(t, followed, nil, c)
	for _, copied := range []string{marker, followed} {
		if placesWith(t, copied, nil, Config{DataDir: to.To.Name}) == nil {
			t.Error("the backup has a gap: it lacks a marker")
		}
	}
	endAll(t, s)
}

func diskHas(t *testing.T, disk *simdisk.Disk, marker string) bool {
	return slices.ContainsFunc(disk.Files(), func(f simdisk.FileSize) bool {
		file, err := disk.OpenFile(f.Name, os.O_RDONLY)
		mustSearch(t, err)
		defer file.Close()
		content, err := io.ReadAll(io.NewSectionReader(file, 0, f.Bytes))
		mustSearch(t, err)
		return fileHas(t, f.Name, content, marker)
	})
}

func TestErasuresShareOneCompactionInEachPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, log := simdisk.NewDisk(1), new(livetest.Buffer)
		s := startSecrets(t, Config{Host: openHost(t, onSimulated(disk)), Retention: 20 * time.Minute, Logger: slog.New(slog.NewTextHandler(log, nil))})[0]
		marker := s.plantMarker()
		if _, err := echoSecret.Call(s.Client().With(t.Context()), "a", marker, holdfast.IdempotencyKey("expires")); err != nil {
			t.Fatal(err)
		}
		for minute := range 120 {
			synctest.Wait()
			if got, want := diskHas(t, disk, marker), minute <= 60; got != want && minute != 60 {
				t.Fatalf("after %d minutes, the search for the marker returns %v", minute, got)
			}
			s.secret(keepSecret, "kept", "x")
			s.secret(wipeSecret, "kept", "")
			time.Sleep(time.Minute)
		}
		time.Sleep(3 * time.Hour)
		if got := strings.Count(log.String(), "has left all files"); got != 2 {
			t.Errorf("got %d compactions, want 2:\n%s", got, log)
		}
		endAll(t, s)
	})
}

// compactUntil erases a marker, and writes beside its compaction until the disk stops. It returns the last write
// that was acknowledged, and reports whether the compaction has ended.
func compactUntil(t *testing.T, disk *simdisk.Disk, operations int) (marker string, acknowledged int, ended bool) {
	const writes = 20
	s := startSecrets(t, Config{Host: openHost(t, onSimulated(disk)), CompactAfter: time.Second})[0]
	marker = s.plantMarker()
	for range 10 { // fills several segments
		s.secret(keepSecret, "kept", strings.Repeat(marker+rand.Text(), 500))
	}
	s.secret(wipeSecret, "kept", "")
	disk.StopAfter(int64(operations))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for ; acknowledged < writes; acknowledged++ {
		time.Sleep(100 * time.Millisecond)
		if _, err := keepSecret.Call(s.Client().With(ctx), "count", strings.Repeat("x", acknowledged+1)); err != nil {
			break
		}
	}
	disk.StopAfter(0)
	_ = s.end() // it fails with its disk
	return marker, acknowledged, acknowledged == writes
}

func TestCompactionSurvivesAnEndAtEachOperationOfTheDisk(t *testing.T) {
	for _, cut := range []bool{false, true} {
		for n, ended := 0, false; !ended && !t.Failed(); n += fulltest.Count(29, 1) {
			synctest.Test(t, func(t *testing.T) {
				disk := simdisk.NewDisk(1)
				marker, acknowledged, done := compactUntil(t, disk, n)
				if cut {
					disk.PowerCut(simdisk.KeepSome(uint64(n)))
				} else {
					disk.Crash()
				}
				if ended = done; ended && diskHas(t, disk, marker) {
					t.Error("the marker has outlasted a whole compaction")
				}
				s := startSecrets(t, Config{Host: openHost(t, onSimulated(disk)), CompactAfter: time.Second})[0]
				time.Sleep(10 * time.Second)
				synctest.Wait()
				has := diskHas(t, disk, marker)
				if got := s.secret(keepSecret, "count", ""); has || got < acknowledged || s.secret(keepSecret, "other", "") == 0 {
					t.Errorf("after %d operations (power cut: %v): got write %d of %d, and the marker: %v", n, cut, got, acknowledged, has)
				}
				endAll(t, s)
			})
		}
	}
}

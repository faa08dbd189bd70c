//go:build integration

package server

import (
	"crypto/rand"
	"encoding/json"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// Goal: deleted state gives its room back, by itself and on request. Method: real servers with few large entities.

const blobCount, blobBytes = 100, 20_000

var (
	blobs    = holdfast.NewEntity[[]byte]("blob")
	fillBlob = holdfast.NewUpdate[int, int](blobs, "fill") // 0 deletes it; the result is the size before
)

func blobApp() *holdfast.App {
	return holdfast.NewApp("blobs", fillBlob.Handle(func(ctx *holdfast.UpdateContext[[]byte], size int) (int, error) {
		before := len(ctx.State)
		ctx.State = make([]byte, size)
		rand.Read(ctx.State)
		if size == 0 {
			ctx.Delete()
		}
		return before, nil
	}))
}

// fillBlobs sets the size of the blobs in a range, and checks their size before.
func (r *runningServer) fillBlobs(from, to, size, want int) {
	r.t.Helper()
	for n := from; n < to; n++ {
		if got, err := fillBlob.Call(r.Client().With(r.t.Context()), strconv.Itoa(n), size); err != nil || got != want {
			r.t.Fatalf("blob %d: got %d bytes and %v, want %d", n, got, err, want)
		}
	}
}

func TestQuietServerFreesTheRoomOfDeletedState(t *testing.T) {
	for name, wait := range map[string]func(*runningServer){
		"idle": func(*runningServer) { time.Sleep(2 * time.Minute) },
		"with a write now and then": func(s *runningServer) {
			for n := range 66 {
				s.fillBlobs(blobCount+n, blobCount+n+1, 1, 0)
				time.Sleep(10 * time.Second)
			}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := startServer(t, Config{App: blobApp(), Host: openMemory(t), MemoryBytesMax: MemoryOff}, func(s *Server) { s.config.Listen = ListenOff }).waitReady()
			s.fillBlobs(0, blobCount, blobBytes, 0)
			time.Sleep(2 * time.Minute)
			before := s.stores.stats().FileBytes
			s.fillBlobs(blobCount/10, blobCount, 0, blobBytes)
			wait(s)
			if got := s.stores.stats(); before < blobCount*blobBytes || got.FileBytes > before/5 || got.ObsoleteBytes > 0 {
				t.Errorf("%s: got %+v, want a tenth of %d bytes", name, got, before)
			}
			s.fillBlobs(0, blobCount/10, 0, blobBytes)
			s.mustEnd()
		})
	}
}

func checkCompaction(t *testing.T, configs ...Config) {
	for i := range configs {
		configs[i].App = blobApp()
	}
	servers := startAll(t, configs)
	compact := func(s *runningServer) int64 {
		var sizes answer.Compaction
		if status, text := s.ask("POST", "/v1/compact", ""); status != 200 || json.Unmarshal([]byte(text), &sizes) != nil {
			t.Fatalf("got %d %s", status, text)
		}
		return sizes.AfterBytes
	}
	servers[0].fillBlobs(0, blobCount, blobBytes, 0)
	before := compact(servers[0])
	servers[0].fillBlobs(blobCount/10, blobCount, 0, blobBytes)
	for _, s := range servers {
		if got := compact(s); before < blobCount*blobBytes || got > before/5 {
			t.Errorf("got %d bytes, want a tenth of %d", got, before)
		}
	}
	endAll(t, servers...)
	servers = startAll(t, configs)
	servers[0].fillBlobs(0, blobCount/10, 0, blobBytes)
	servers[0].fillBlobs(blobCount/10, blobCount, 0, 0)
	endAll(t, servers...)
}

func TestEachKindOfServerCompactsOnRequest(t *testing.T) {
	t.Run("single", func(t *testing.T) { checkCompaction(t, Config{DataDir: t.TempDir()}) })
	t.Run("replicas", func(t *testing.T) {
		fulltest.Slow(t, "waits for elections in real time")
		configs := replicaConfigs(t)
		checkCompaction(t, configs[:]...)
	})
	t.Run("cluster", func(t *testing.T) {
		fulltest.Slow(t, "starts a real database")
		c := Config{Cluster: database.ForTest(t).URL(), Partitions: 8, Groups: 4}
		checkCompaction(t, c, c)
	})
}

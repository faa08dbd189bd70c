package backup

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func (m *memory) contains(text []byte) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, content := range m.objects {
		if bytes.Contains(content, text) {
			return true
		}
	}
	return false
}

func TestDamagedFirstExtentStopsNeitherBackupsNorPruning(t *testing.T) {
	t.Parallel()
	p := startPublisher(t)
	store, to := newMemory()
	p.append(0)
	p.publish(1)
	must(p.backUp(Config{To: to}))
	p.append(1000)
	p.append(0)
	p.publish(2)
	must(p.backUp(Config{To: to, baseBytes: 1}))
	for name, content := range store.objects {
		if strings.HasSuffix(name, ".frames") {
			content[0]++
		}
	}
	p.append(0)
	livetest.Eventually(t, "a backup that warns", func() bool {
		got := must(p.backUp(Config{To: to, Keep: time.Nanosecond}))
		return got.Frame == 4 && got.Warning != ""
	})
	if store.contains(sliceOf(fileOf(1).ID, 0)) {
		t.Error("the archive has the pruned file")
	}
}

func TestKeepRemovesOldFilesAndFramesOfAQuietServer(t *testing.T) {
	t.Parallel()
	for _, follow := range []bool{false, true} {
		p := startPublisher(t)
		store, to := newMemory()
		p.append(0)
		p.publish(1)
		must(p.backUp(Config{To: to}))
		gone := func() bool { return !store.contains(sliceOf(fileOf(1).ID, 0)) && !store.contains(make([]byte, 1000)) }
		if gone() {
			t.Fatal("the archive lacks the first file")
		}
		p.append(1000)
		p.append(0)
		p.publish(2)
		c := Config{Server: p.serve, To: to, Keep: 300 * time.Millisecond, Follow: follow, pause: time.Millisecond}
		if follow {
			c.baseBytes = 1 // the base comes before the old one expires
			ctx, stop := context.WithCancel(t.Context())
			done := make(chan error, 1)
			go func() { done <- New(c).Run(ctx) }()
			livetest.Eventually(t, "the old data has left", func() bool { return len(done) > 0 || gone() })
			stop()
			check(<-done)
		} else {
			livetest.Eventually(t, "the old data has left", func() bool { must(p.backUp(c)); return gone() })
		}
		must(List(t.Context(), to, new(Verification)))
		wantFiles(t, to, latest, "reader 3, files [2], frame 3")
	}
}

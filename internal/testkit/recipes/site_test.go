//go:build integration

package recipes

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/server"
)

// site is a real server in virtual time. Unlike a simulated one, it can be restored.
type site struct {
	*testing.T
	c *holdfast.ClientContext

	app  *holdfast.App
	dir  string
	stop func() error
}

func inSite(t *testing.T, app *holdfast.App, test func(s *site)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := &site{T: t, app: app, dir: t.TempDir()}
		s.start()
		test(s)
		must(s, s.stop())
	})
}

func (s *site) start() {
	opened, err := server.New(server.Config{App: s.app, DataDir: s.dir, Partitions: 1, Listen: server.ListenOff,
		MemoryBytesMax: server.MemoryOff, ShutdownTimeout: time.Second, Logger: slog.New(slog.DiscardHandler)})
	must(s, err)
	s.stop = livetest.Serve(s.T, opened)
	s.c = opened.Client().With(context.Background())
}

func (s *site) backUp() (backup string) {
	backup = s.TempDir()
	must(s, s.stop())
	must(s, os.CopyFS(backup, os.DirFS(s.dir)))
	s.start()
	return backup
}

func (s *site) restore(backup string) {
	must(s, s.stop())
	s.dir = backup
	must(s, os.WriteFile(filepath.Join(backup, "RESTORED"), []byte(time.Now().UTC().Format(time.RFC3339Nano)), 0o600))
	s.start()
}

// skipTo lets time pass until shortly after the start of a month. The server is down meanwhile, which saves its ticks.
func (s *site) skipTo(month time.Month, after time.Duration) {
	must(s, s.stop())
	time.Sleep(time.Until(time.Date(2000, month, 1, 0, 0, 0, 0, time.UTC)))
	s.start()
	time.Sleep(after)
}

var errVoided = holdfast.NewError("voided", holdfast.Conflict)

// partner has one effect for each key, and refuses a key that it has undone.
type partner struct {
	mutex          sync.Mutex
	stands         map[string]bool
	repeats        int
	doErr, undoErr error
}

func newPartner() *partner { return &partner{stands: map[string]bool{}} }

// do has its effect at once, and answers five seconds later.
func (p *partner) do(ctx context.Context, key string) (holdfast.Void, error) {
	if err := p.book(key); err != nil {
		return holdfast.None, err
	}
	select {
	case <-time.After(5 * time.Second):
	case <-ctx.Done():
	}
	return holdfast.None, ctx.Err()
}

func (p *partner) book(key string) error {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	switch stands, known := p.stands[key]; {
	case stands:
		p.repeats++
	case known:
		return errVoided
	case p.doErr != nil:
		return p.doErr
	}
	p.stands[key] = true
	return nil
}

func (p *partner) undo(key string) error {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.undoErr == nil {
		p.stands[key] = false
	}
	return p.undoErr
}

// refuse sets the errors of new effects and of undos.
func (p *partner) refuse(doErr, undoErr error) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.doErr, p.undoErr = doErr, undoErr
}

func (p *partner) repeated() int {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	return p.repeats
}

// standing returns the sorted keys of the effects that were not undone.
func (p *partner) standing() (keys []string) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	for key, stands := range p.stands {
		if stands {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

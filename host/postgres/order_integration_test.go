//go:build integration

package postgres

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// TestNodeThatStopsInTheMiddleOfAFrameHoldsNoLock stops the repeat of an append.
func TestNodeThatStopsInTheMiddleOfAFrameHoldsNoLock(t *testing.T) {
	database := newURL(t)
	p, address := newProxy(t, database)
	old := own(t, address, func(c *Config) { c.answerTimeout = time.Hour })
	next := join(t, database)
	old.padding = 1 << 20
	p.cut()
	p.stallAfter(old.padding / 2)
	start(func() error { return old.append(1) })
	defer p.close()
	livetest.Eventually(t, "half of the frame is sent", p.stalled)
	acquired := start(next.acquire)
	livetest.Eventually(t, "the next owner acquires the group", func() bool { return len(acquired) > 0 })
	must(t, <-acquired)
}

func TestNoCallWaitsForEverForASilentDatabase(t *testing.T) {
	p, address := newProxy(t, newURL(t))
	w := join(t, address)
	c, ctx := w.cluster, t.Context()
	c.config.answerTimeout = 20 * time.Millisecond
	p.stallAfter(0)
	defer p.close()
	if err := w.group().readFrames(1, nil); !errors.Is(err, errStalled) {
		t.Errorf("read frames: got %v, want %v", err, errStalled)
	}
	_, bury := c.Bury(ctx, c.self, 0)
	_, open := c.Host(ctx, 0, 0)
	_, list := w.group().Current()
	for n, err := range []error{bury, open, list, c.Leave(ctx), c.Mark(ctx, nil)} {
		if err == nil {
			t.Errorf("call %d: got no error", n)
		}
	}
}

func TestWarningAtLoginIsNotALostAnswer(t *testing.T) {
	address := newURL(t)
	role := fmt.Sprint("warned", schemas.Add(1))
	join(t, address).run(t, fmt.Sprintf(`CREATE ROLE %s LOGIN SUPERUSER; ALTER ROLE %[1]s SET default_tablespace = missing`, role))
	beat(t, join(t, address+"&user="+role).cluster)
}

func TestFullDiskRefusesWorkInAllLogGroupsUntilThereIsSpace(t *testing.T) {
	w := own(t, newURL(t), func(c *Config) { c.Partitions, c.Groups = 2, 2 })
	other, err := w.cluster.Host(t.Context(), 1, 0)
	must(t, err)
	defer other.Close()
	free := w.onInsert(t, `RAISE disk_full`)
	appended := start(func() error { return w.append(1) })
	livetest.Eventually(t, "the other log group has no room", func() bool { return errors.Is(other.Log().Room(), host.ErrFull) })
	free()
	must(t, <-appended)
	must(t, other.Log().Room())
}

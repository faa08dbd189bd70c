//go:build integration

package node

import (
	"log/slog"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/view"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func TestIndexThatBlocksOrExitsFailsOnlyItsView(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log livetest.Buffer
		release := make(chan struct{})
		index := GuardIndexes(func(c *view.Call) view.Result {
			switch c.Ref.Key {
			case "blocks":
				<-release
			case "exits":
				runtime.Goexit()
			}
			return view.Result{Next: "done"}
		}, slog.New(slog.NewTextHandler(&log, nil)))
		expect := func(name, key string, took time.Duration, failure string) {
			t.Helper()
			began := time.Now()
			got := index(&view.Call{Index: &view.Index{View: name}, Ref: msg.Ref{Kind: "room", Key: key}})
			if time.Since(began) != took || (got.Next == "done") != (failure == "") || (got.Err == nil) != (failure == "") ||
				got.Err != nil && !strings.Contains(got.Err.Error(), failure) {
				t.Errorf("%s of %s: got %+v after %v, want %q after %v", name, key, got, time.Since(began), failure, took)
			}
		}
		expect("a", "exits", 0, "Goexit")
		expect("a", "exits", 0, "Goexit")
		expect("a", "works", 0, "")
		expect("a", "blocks", indexTicks*indexTick, "room/blocks")
		expect("a", "works", 0, "room/blocks")
		expect("b", "works", 0, "")
		close(release)
		synctest.Wait()
		expect("a", "works", 0, "")
		if got := log.String(); strings.Count(got, "level=ERROR") != 2 || !strings.Contains(got, "key=blocks") || !strings.Contains(got, "key=exits") {
			t.Errorf("got the log\n%s\nwant one line for each failure", got)
		}
	})
}

//go:build integration

package server

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

func TestRushIsRefusedBeforeItIsStoredAndTheOperatorSeesIt(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // so that the callers are too many on any machine
	rushing, calm := context.WithCancel(t.Context())
	crunch := holdfast.NewWorkflow[int, int]("crunch").Handle(func(_ *holdfast.WorkflowContext, n int) (int, error) {
		for began := time.Now(); time.Since(began) < 8*time.Millisecond && rushing.Err() == nil; {
		}
		return n, nil
	})
	r := startServer(t, Config{App: holdfast.NewApp("shop", crunch), DataDir: t.TempDir(), Listen: "127.0.0.1:0"}).waitReady()
	web := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 400}}
	defer web.CloseIdleConnections()
	var ids atomic.Int64
	var refused atomic.Pointer[string]
	var callers sync.WaitGroup
	defer callers.Wait()
	defer calm()
	for range 400 {
		callers.Go(func() {
			for rushing.Err() == nil {
				path := fmt.Sprint("/v1/workflows/crunch/", ids.Add(1))
				if isShed(rushing, web, "http://"+r.Addr()+path) {
					refused.Store(&path)
				}
			}
		})
	}
	livetest.Eventually(t, "a start is refused", func() bool { return refused.Load() != nil })
	livetest.Eventually(t, "the overview names the workflow", func() bool {
		held := r.overview().Overload
		return len(held) == 1 && held[0].Kind == "crunch" && held[0].Calls > 0
	})
	livetest.Eventually(t, "the console names it", func() bool {
		_, page := r.ask(http.MethodGet, "/ui/", "")
		return strings.Contains(page, "calls of crunch")
	})
	calm()
	callers.Wait()
	r.says(http.MethodGet, *refused.Load(), "", http.StatusNotFound, "")
	r.says(http.MethodPost, *refused.Load()+"?wait=60s", "1", http.StatusOK, "completed")
	if r.metric(`holdfast_overload_shed_calls_total{kind="crunch"}`) == 0 {
		t.Error("the metrics count no shed call")
	}
}

func isShed(ctx context.Context, web *http.Client, run string) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, run+"?wait=60s", strings.NewReader("1"))
	if err != nil {
		return false
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Request-Timeout", "1s")
	response, err := web.Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return err == nil && response.StatusCode == http.StatusTooManyRequests && response.Header.Get("Retry-After") == "1" && strings.Contains(string(body), `"overloaded"`)
}

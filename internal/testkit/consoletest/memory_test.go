//go:build integration

package consoletest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/api/translate"
	"github.com/holdfast-io/holdfast/server"
)

// Goal: a page needs memory for what it shows. Method: each feature stores tens of megabytes, and the
// bytes that the process allocates for a page are counted. So these tests are not parallel.

const mebibyte = 1 << 20

type attic struct {
	Note  string
	Boxes holdfast.List[string]
	Tags  holdfast.Map[string, string]
}

var (
	attics  = holdfast.NewEntity[attic]("attic")
	stow    = holdfast.NewUpdate[string, holdfast.Void](attics, "stow")
	drop    = holdfast.NewUpdate[string, holdfast.Void](attics, "drop")
	fetch   = holdfast.NewActivity[int, string]("fetch")
	hoards  = holdfast.NewWorkflow[hoard, string]("hoard")
	donate  = holdfast.NewSignal[string](hoards, "donate")
	waiters = holdfast.NewWorkflow[string, holdfast.Void]("waiter")
	bulky   = holdfast.NewFeed[string]("bulky")
	line    = holdfast.NewQueue("line")
)

// hoard is the input of a run that gets large results, and then signals.
type hoard struct{ Results, Bytes, Signals int }

func withHoards(c *server.Config) {
	c.App = holdfast.NewApp("hoards",
		bulky.Options(holdfast.FeedOptions{}),
		line.Options(holdfast.QueueOptions{Total: holdfast.Limits{Concurrency: 1}}),
		waiters.InQueue(line, nil),
		stow.Handle(holdfast.NoResult(func(ctx *holdfast.UpdateContext[attic], text string) error {
			ctx.State.Note = text[:min(len(text), 200<<10)]
			ctx.State.Boxes.Append(text)
			ctx.State.Tags.Put(strconv.Itoa(ctx.State.Tags.Len()), text)
			return nil
		})),
		drop.Handle(holdfast.NoResult(func(*holdfast.UpdateContext[attic], string) error { return errors.New("it is too heavy") })),
		fetch.Handle(func(_ context.Context, bytes int) (string, error) { return strings.Repeat("x", bytes), nil }),
		waiters.Handle(holdfast.NoResult(func(ctx *holdfast.WorkflowContext, _ string) error {
			_, err := hoards.Call(ctx, "open", hoard{Results: 15, Bytes: 2 * mebibyte, Signals: 11})
			return err
		})),
		hoards.Handle(func(ctx *holdfast.WorkflowContext, in hoard) (last string, err error) {
			for n := 0; n < in.Results && err == nil; n++ {
				last, err = fetch.Call(ctx, in.Bytes)
			}
			for n := 0; n < in.Signals && err == nil; n++ {
				_, err = donate.Receive(ctx).Await(ctx)
			}
			return last, err
		}))
}

// allocated returns the bytes that the process allocates for a page, the least of some visits. Other work can
// only add to a visit: the first one parses templates, and the store flushes and compacts for as long as the
// machine needs. So the visits go on until one is within the bound, or all that work must have ended.
func (s *site) allocated(path string, bound uint64) uint64 {
	least := ^uint64(0)
	for deadline := time.Now().Add(time.Minute); least > bound && time.Now().Before(deadline); {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		v := s.open(path)
		runtime.ReadMemStats(&after)
		if v.status != http.StatusOK {
			s.Fatalf("%s: got status %d: %.500s", path, v.status, v.text())
		}
		least = min(least, after.TotalAlloc-before.TotalAlloc)
	}
	return least
}

func TestPagesNeedMemoryOnlyForWhatTheyShow(t *testing.T) {
	s := serve(t, withHoards)
	large := strings.Repeat("y", mebibyte)
	must(hoards.Call(s.client, "ended", hoard{Results: 15, Bytes: 2 * mebibyte}))
	for n := range 20 {
		must(waiters.Submit(s.client, strconv.Itoa(n), large))
		must(stow.Call(s.client, "full", large[:mebibyte/2]))
		must(stow.Call(s.client, strconv.Itoa(n), large[:mebibyte/2]))
		must(drop.Submit(s.client, "full", large))
	}
	s.until("/v1/workflows/hoard/open", `"kind":"signal"`)
	for range 10 {
		must(0, donate.Submit(s.client, "open", large))
	}
	for range 300 {
		must(bulky.Submit(s.client, "full", large[:60<<10]))
	}
	s.until("/ui/stuck", "20 dead letters")
	s.open("/ui/workflows/hoard/ended?step=15").has(`(2097154 bytes) \"xxx`)
	s.open("/ui/entities/attic/full").has(`(524290 bytes) \"yyy`)
	for _, path := range []string{
		"/ui/", "/ui/workflows", "/ui/workflows/hoard/ended", "/ui/workflows/hoard/open", "/ui/workflows/waiter/0", "/ui/workflows/waiter/19",
		"/ui/entities/attic", "/ui/entities/attic/full", "/ui/stuck", s.open("/ui/stuck").addressOf("href", "Show all"), "/ui/waiting",
		"/ui/feeds/bulky", "/ui/feeds/bulky/full", "/ui/queues", "/ui/queues/line",
	} {
		bytes := s.allocated(path, 12*mebibyte)
		if t.Logf("%s: %d KiB", path, bytes>>10); bytes > 12*mebibyte {
			t.Fatalf("%s: got %d MiB allocated, want at most 12", path, bytes/mebibyte)
		}
	}
}

func TestPagesOfLargeStepsAreShorterAndLoseNone(t *testing.T) {
	const results = 11
	s := serve(t, withHoards)
	must(hoards.Call(s.client, "huge", hoard{Results: results, Bytes: 6 * mebibyte}))
	steps := 0
	for query, more := "", true; more; {
		response := must(s.browser.Get(s.url + "/v1/workflows/hoard/huge/steps" + query))
		body := must(io.ReadAll(response.Body))
		must(0, response.Body.Close())
		var page struct {
			Steps  []struct{}
			Before int
		}
		if err := json.Unmarshal(body, &page); err != nil || len(page.Steps) == 0 || len(body) > translate.InspectBytesMax {
			t.Fatalf("%q: got %d steps in %d bytes and %v, want some in at most %d", query, len(page.Steps), len(body), err, translate.InspectBytesMax)
		}
		steps += len(page.Steps)
		query, more = fmt.Sprint("?before=", page.Before), page.Before > 0
	}
	if steps != results {
		t.Errorf("got %d steps on all pages, want %d", steps, results)
	}
}

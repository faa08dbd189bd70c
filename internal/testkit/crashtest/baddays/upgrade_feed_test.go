//go:build integration

package baddays_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/base/launcher"
)

// Goal: a release without feeds keeps their entries, waiting appends, attempts and retries. Method: it takes over some log
// groups, then all, and restarts.

const (
	feedVariable = "HOLDFAST_TEST_FEED" // makes the process serve feedApp
	feedKeys     = 16
)

func feedApp() *holdfast.App {
	news := holdfast.NewFeed[int]("news")
	tell := holdfast.NewUpdate[int, int](holdfast.NewEntity[tally]("teller"), "tell")
	return holdfast.NewApp("bank", news.Options(holdfast.FeedOptions{}), tell.Handle(func(ctx *update, n int) (int, error) {
		for key := range feedKeys {
			news.Append(ctx, fmt.Sprint(key), n)
		}
		return n, nil
	}))
}

func (u upgrade) testFeeds(t *testing.T) {
	var mended atomic.Bool
	var delivered sync.Map // by path: the last body
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		switch {
		case mended.Load():
			delivered.Store(r.URL.Path, string(body))
		case strings.HasPrefix(r.URL.Path, "/hangs"):
			<-r.Context().Done()
		default:
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	t.Cleanup(receiver.Close)
	pathOf := func(key int) string { return fmt.Sprint([]string{"/hangs", "/fails"}[key%2], key) }
	t.Setenv(feedVariable, "1")
	url := newDatabase(t).URL()
	join := func(program ...string) *node {
		program = append(program, "serve", "--cluster", url, "--partitions", "8", "--groups", "4", "--allow-url", receiver.URL+"/")
		return startCommand(t, program).serving()
	}
	ours := join(launcher.Self()...)
	for key := range feedKeys - 4 { // the others are made beside the old node
		ours.await("PUT", fmt.Sprintf("feeds/news/%d/endpoints/default", key), `{"url":"`+receiver.URL+pathOf(key)+`"}`, "status 20")
		ours.expect("POST", fmt.Sprint("feeds/news/", key), "1", "status 20")
	}
	old := join(u.old)
	old.await("GET", "parked", "", "feed-news")
	ours.await("GET", "cluster", "", `"moves":[]`)
	var tell string
	tries := 0
	awaitText(t, "status 200", func() string { // the old node refuses its tellers
		tries++
		tell = fmt.Sprintf("entities/teller/%d/tell", tries)
		return ours.ask(patience, "POST", tell, "2")
	})
	ours.expect("POST", tell, "3", "status 200")
	old.await("GET", "parked", "", `"waiting":2`)
	ours.Kill()
	for range 2 {
		openBooks(old)
		old.await("GET", "parked", "", `"waiting":2`)
		old.Stop(patience)
		old = join(u.old)
	}
	old.Kill()
	mended.Store(true)
	ours = join(launcher.Self()...)
	for key := range feedKeys {
		want := `["value":2 "value":3]`
		if key < feedKeys-4 {
			want = `["value":1 "value":2 "value":3]`
			awaitText(t, "3 true", func() string { return fmt.Sprintln(delivered.Load(pathOf(key))) })
		}
		awaitText(t, want, func() string {
			return fmt.Sprint(regexp.MustCompile(`"value":\d`).FindAllString(ours.ask(patience, "GET", fmt.Sprint("feeds/news/", key), ""), -1))
		})
	}
	ours.await("GET", "dead-letters", "", `"dead_letters":[]`)
}

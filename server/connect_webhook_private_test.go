//go:build integration

package server

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// countingReceiver returns the URL of a receiver at a private address, and the number of its requests.
func countingReceiver(t *testing.T) (url string, posts *atomic.Int32) {
	posts = new(atomic.Int32)
	receiver := livetest.NewUnstartedServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { posts.Add(1) }))
	receiver.Start()
	t.Cleanup(receiver.Close)
	return receiver.URL, posts
}

func TestURLsOfOperatorsAndOfCustomersAreAllowedApart(t *testing.T) {
	t.Parallel()
	internal, internalPosts := countingReceiver(t)
	customer, customerPosts := countingReceiver(t)
	c := memoryConfig(t)
	c.App = holdfast.NewApp("shop", customerFeed.Options(holdfast.FeedOptions{}))
	c.AllowedURLs = []string{internal}
	c.AllowedEndpoints = []string{customer}
	s := startServer(t, c).waitReady()
	defer endAll(t, s)

	s.says("PUT", "/v1/feeds/customer/0/endpoints/default", `{"url":"`+internal+`"}`, http.StatusBadRequest, "--allow-endpoint")
	s.says("PUT", "/v1/topics/t/subscriptions/s", `{"url":"`+customer+`"}`, http.StatusBadRequest, "--allow-url")

	s.addTenants(0, 1, customer)
	livetest.Eventually(t, "the post to the endpoint", func() bool { return customerPosts.Load() > 0 })
	if got := internalPosts.Load(); got != 0 {
		t.Errorf("the internal service got %d posts of a feed", got)
	}
	s.expect("PUT", "/v1/topics/t/subscriptions/s", `{"url":"`+internal+`"}`, http.StatusNoContent, "")
}

func TestStoredPrivateEndpointWaitsForItsFlag(t *testing.T) {
	t.Parallel()
	url, posts := countingReceiver(t)
	app := holdfast.NewApp("shop", customerFeed.Options(holdfast.FeedOptions{}))
	allowing := Config{App: app, DataDir: t.TempDir(), Partitions: 2, AllowedEndpoints: []string{url}}
	s := startServer(t, allowing).waitReady()
	s.expect("PUT", "/v1/feeds/customer/0/endpoints/default", `{"url":"`+url+`"}`, http.StatusOK, "")
	endAll(t, s)

	s = startServer(t, Config{App: app, DataDir: allowing.DataDir, AllowedURLs: []string{url}}).waitReady()
	if _, err := customerFeed.Submit(s.Client().With(t.Context()), "0", 1); err != nil {
		t.Fatal(err)
	}
	s.awaitAnswer("/v1/overview", "--allow-endpoint")
	endAll(t, s)
	if got := posts.Load(); got != 0 {
		t.Fatalf("got %d posts with only --allow-url", got)
	}

	s = startServer(t, allowing).waitReady()
	defer endAll(t, s)
	livetest.Eventually(t, "the entry that has waited", func() bool { return posts.Load() > 0 })
	if _, overview := s.ask("GET", "/v1/overview", ""); strings.Contains(overview, "--allow-endpoint") {
		t.Errorf("the overview still names the flag: %s", overview)
	}
}

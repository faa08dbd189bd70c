//go:build integration

package server

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/program/post"
)

// Goal: a receiver that requires receipts loses no post to another server's 2xx, and only an explicit request ends that.

const (
	receiptEndpoint     = "/v1/feeds/customer/k/endpoints/default"
	receiptSubscription = "/v1/topics/t/subscriptions/s"
)

func TestReceiptStaysRequiredUntilARequestEndsThat(t *testing.T) {
	s, url := startWithReceiver(t, Config{}, func(http.ResponseWriter, *http.Request) {})
	for _, c := range []struct{ path, shown string }{{receiptEndpoint, "/v1/feeds/customer/k/endpoints"}, {receiptSubscription, "/v1/topics/t"}} {
		for _, step := range []struct {
			setting    string
			isRequired bool
		}{{"", false}, {"required", true}, {"", true}, {"none", false}} {
			if status, answer := s.ask("PUT", c.path, fmt.Sprintf(`{"url":%q,"receipt":%q}`, url, step.setting)); status/100 != 2 {
				t.Fatalf("%s with %q: got %d %s, want 2xx", c.path, step.setting, status, answer)
			}
			if _, got := s.ask("GET", c.shown, ""); strings.Contains(got, `"receipt"`) != step.isRequired {
				t.Errorf("after %q: got %s, want a required receipt: %t", step.setting, got, step.isRequired)
			}
		}
		s.says("PUT", c.path, fmt.Sprintf(`{"url":%q,"receipt":"yes"}`, url), 400, "want required or none")
	}
	s.says("PUT", receiptSubscription, `{"kind":"a","handler":"b","receipt":"required"}`, 400, "only a url")
}

func TestEntryWaitsUntilItsReceiverGivesAReceipt(t *testing.T) {
	var gives atomic.Bool
	s, url := startWithReceiver(t, Config{}, func(w http.ResponseWriter, r *http.Request) {
		if gives.Load() {
			w.Header().Set(post.HeaderReceipt, r.Header.Get("Webhook-Id"))
		}
	})
	c := s.Client().With(t.Context())
	if err := customerFeed.SetEndpoint(c, "k", holdfast.Endpoint{URL: url, Receipt: "required"}); err != nil {
		t.Fatal(err)
	}
	s.says("POST", "/v1/feeds/customer/k", "7", 200, "id")
	s.answerWith("feeds/customer/k/endpoints", `"state":"failing","after":"0","lag":1`)
	s.says("GET", "/ui/feeds/customer/k", "", 200, "requires a receipt")
	gives.Store(true)
	s.says("POST", receiptEndpoint+"/resume", "", 200, "active")
	s.answerWith("feeds/customer/k/endpoints", `"lag":0`)
	if list, err := customerFeed.Endpoints(c, "k"); err != nil || list[0].Receipt != "required" {
		t.Errorf("got %+v and %v, want a required receipt", list, err)
	}
}

func TestEventWaitsUntilItsSubscriptionRequiresNoReceipt(t *testing.T) {
	s, url := startWithReceiver(t, Config{}, func(http.ResponseWriter, *http.Request) {})
	s.expect("PUT", receiptSubscription, fmt.Sprintf(`{"url":%q,"receipt":"required"}`, url), http.StatusNoContent, "")
	(&faultedHooks{t: t, server: s}).send(1)
	s.answerWith("topics/t", "lacks the header Webhook-Receipt")
	s.says("GET", "/v1/topics/t", "", 200, `"receipt":"required","next":0,`)
	s.says("GET", "/ui/topics/t", "", 200, "requires a receipt")
	s.expect("PUT", receiptSubscription, fmt.Sprintf(`{"url":%q,"receipt":"none"}`, url), http.StatusNoContent, "")
	s.answerWith("topics/t", fmt.Sprintf(`"url":%q,"next":1}`, url))
}

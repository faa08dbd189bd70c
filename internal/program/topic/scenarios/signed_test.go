//go:build integration

package scenarios

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

const signingSecret = "whsec_hushhushhushhushhushhushhushhush"

func TestSecretsOutlastARestartAndSignARedelivery(t *testing.T) {
	t.Parallel()
	var id atomic.Value
	var accepted atomic.Bool
	var open atomic.Bool
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		got := r.Header.Get("Webhook-Id")
		if before := id.Swap(got); before != nil && before != got || strings.Count(r.Header.Get("Webhook-Signature"), "v1,") != 2 {
			t.Errorf("got %v, want the id %v and two signatures", r.Header, before)
		}
		if open.Load() {
			accepted.Store(true)
		} else {
			w.WriteHeader(http.StatusBadRequest)
		}
	}))
	t.Cleanup(receiver.Close)
	dir := t.TempDir()
	r := startRig(t, newApp(), dir, nil)
	r.want("204", "PUT topics/t/subscriptions/a", `{"url":"`+receiver.URL+`","secret":"`+signingSecret+`","old_secret":"`+signingSecret+`hush"}`)
	r.stop()
	r = startRig(t, newApp(), dir, nil)
	r.want("204", "POST topics/t", "a", binary("0")...)
	r.await("status 400", "topics/t")
	r.want("204", "POST topics/t/subscriptions/a/skip", "")
	r.await("skipped", "dead-letters")
	for _, path := range []string{"v1/topics", "v1/topics/t", "v1/topics/t/events", "v1/dead-letters", "ui/topics/t"} {
		root := rig{t: t, url: strings.TrimSuffix(r.url, "v1/")}
		if got := root.do("GET "+path, ""); !strings.HasPrefix(got, "200") || strings.Contains(got, "hush") {
			t.Errorf("%s: got %s, want 200 without the secret", path, got)
		}
	}
	var page answer.DeadLetterPage
	if err := json.Unmarshal([]byte(r.do("GET dead-letters", "")[4:]), &page); err != nil {
		t.Fatal(err)
	}
	open.Store(true)
	r.want("20", "POST dead-letters/"+page.DeadLetters[0].ID+"/redeliver", "")
	livetest.Eventually(t, "the receiver has the event", accepted.Load)
}

func TestBadSecretIsRefusedAndNotShown(t *testing.T) {
	r := newRig(t, "http://receiver")
	for _, body := range []string{
		`{"url":"http://receiver","secret":"hush"}`,
		`{"url":"http://receiver","old_secret":"` + signingSecret + `"}`,
		`{"url":"http://receiver","secret":"` + signingSecret + `",}`,
		`{"url":"http://ada:hush/@receiver"}`,
		`{"kind":"inbox","handler":"take","secret":"` + signingSecret + `"}`,
	} {
		if got := r.do("PUT topics/t/subscriptions/a", body); !strings.HasPrefix(got, "400") || strings.Contains(got, "hush") {
			t.Errorf("%s: got %s, want 400 without the secret", body, got)
		}
	}
}

//go:build integration

package junctions

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"

	"github.com/holdfast-io/holdfast"
)

// This file has the signal of a source. Unlike other signals, it returns to its sender if no run takes it.

const (
	sourcePath     = "/v1/sources/payments"
	secretVariable = "HOLDFAST_TEST_HOOK_SECRET"
	secret         = "the secret of the junctions' webhook"
)

var sourceSignal = work{name: "signal of a source", code: paid, home: job, subject: jobRun, step: delayedRun.step, fromSource: true}

func (b *build) bindWebhook() {
	if b.work.fromSource {
		b.bind(holdfast.Webhook("shop", "github", "env:"+secretVariable))
	}
}

// deliver sets the source, and gives it one record.
func (s *site) deliver() {
	if s.work.isOfOutbox() {
		s.commitRow()
		return
	}
	const body = `{"id":"x"}`
	s.must("PUT "+sourcePath, `{"from":"hook/shop","to":"signal/job/paid","key":"data.id"}`)
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(body))
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(s.t.Context(), http.MethodPost, "http://localhost/v1/hooks/shop", strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("X-GitHub-Delivery", "1")
	r.Header.Set("X-Hub-Signature-256", "sha256="+hex.EncodeToString(mac.Sum(nil)))
	if (*s.handler.Load()).ServeHTTP(w, r); w.Code >= http.StatusMultipleChoices {
		s.t.Fatalf("got %d %s, want the delivery taken", w.Code, w.Body)
	}
}

// observeSource notes the dead letters of the source, unless it is deleted.
func (s *site) observeSource(seen *sight) {
	if !s.work.fromSource || len(get[struct{ Sources []any }](s, "/v1/sources").Sources) == 0 {
		return
	}
	for _, letter := range get[struct{ Letters []struct{ ID int } }](s, sourcePath+"/letters").Letters {
		seen.open, seen.letters = seen.open+dead("record"), append(seen.letters, fmt.Sprint(sourcePath, "/letters/", letter.ID))
	}
}

//go:build integration

package doctest

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

// TestWebhookRecipeWaitsUntilTheInvoiceIsPaid serves the page's program, because the simulator has no HTTP.
// Its events have only those fields of Stripe's that could name the invoice.
func TestWebhookRecipeWaitsUntilTheInvoiceIsPaid(t *testing.T) {
	fulltest.Slow(t, "builds a program")
	t.Parallel()
	const secret = "whsec_of_the_webhook_recipe"
	secretFile := filepath.Join(t.TempDir(), "secret")
	write(t, secretFile, secret)
	program := buildProgram(t, "docs/guide/how-to/webhooks.md", documents(t))
	server := startServer(t, program, t.TempDir(), "--hook", "stripe=stripe:"+secretFile)
	defer server.Kill()

	request := func(path string, options ...string) string {
		response, err := curl(server.Address(), append(options, "http://"+printedAddress+path))
		if err != nil || strings.Contains(response, `"error"`) {
			t.Fatalf("%s: got %s, %v", path, response, err)
		}
		return response
	}

	request("/v1/workflows/bill/in_1", "-d", "500")
	for _, event := range []string{
		`{"id":"evt_1","type":"charge.failed","data":{"object":{"id":"ch_1","invoice":"in_1"}}}`,
		`{"id":"evt_2","type":"invoice.payment_failed","data":{"object":{"id":"in_1"}}}`,
		`{"id":"evt_3","type":"invoice.paid","data":{"object":{"id":"in_1"}}}`,
	} {
		now := time.Now().Unix()
		mac := hmac.New(sha256.New, []byte(secret))
		mac.Write(fmt.Appendf(nil, "%d.%s", now, event))
		request("/v1/hooks/stripe", "-d", event, "-H", fmt.Sprintf("Stripe-Signature: t=%d,v1=%x", now, mac.Sum(nil)))
	}

	if got := request("/v1/workflows/bill/in_1?wait=60s"); !strings.Contains(got, `"result":{"type":"invoice.paid"}`) {
		t.Errorf("got %s, want a run that has ended with invoice.paid", got)
	}
}

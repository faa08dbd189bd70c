package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/holdfast-io/holdfast"
)

// This file stands for an older part of the service, which activities reach over HTTP. It moves no real money.

const (
	centsMax    = 100_000 // billing declines more
	billingTime = 50 * time.Millisecond
)

// bill serves charges and refunds.
func bill(w http.ResponseWriter, r *http.Request) {
	var p Payment
	if !decode(w, r, &p) {
		return
	}
	time.Sleep(billingTime)
	if r.PathValue("action") == "charges" && p.Cents > centsMax {
		w.WriteHeader(http.StatusPaymentRequired)
	}
}

// billingClient calls the routes of billing.
type billingClient struct{ url string }

var _ Payments = billingClient{}

// Charge implements Payments.
func (c billingClient) Charge(ctx context.Context, key string, p Payment) error {
	return c.post(ctx, "charges", key, p)
}

// Refund implements Payments.
func (c billingClient) Refund(ctx context.Context, key string, p Payment) error {
	return c.post(ctx, "refunds", key, p)
}

func (c billingClient) post(ctx context.Context, action, key string, p Payment) error {
	body, _ := json.Marshal(p) // texts and a number have a JSON form
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.url+"/billing/"+action, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Close = true // Shutdown would wait five seconds for a spare connection
	request.Header.Set("Idempotency-Key", key)
	request.Header.Set("X-Tenant", holdfast.HeaderFrom(ctx, "tenant"))
	request.Header.Set("X-Request-Id", holdfast.HeaderFrom(ctx, "request-id"))
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	_ = response.Body.Close() // only the status counts
	switch response.StatusCode {
	case http.StatusOK:
		return nil
	case http.StatusPaymentRequired:
		return ErrDeclined // a declared error is final
	}
	return fmt.Errorf("billing responds with %s", response.Status) // a plain one is retried
}

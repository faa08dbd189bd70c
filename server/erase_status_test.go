//go:build integration

package server

import (
	"net/http"
	"testing"

	"github.com/holdfast-io/holdfast"
)

// Goal: lists show of an erased run what docs/guide/reference/erasure.md says, and not how it had ended.

func TestErasedRunIsListedAsErasedAlthoughItHadCompleted(t *testing.T) {
	pay := holdfast.NewWorkflow[payable, bool]("pay")
	config := memoryConfig(t)
	config.App = payableApp(pay, func(*holdfast.WorkflowContext, payable) {})
	s := startServer(t, config).waitReady()
	if _, err := pay.Call(s.Client().With(t.Context()), "a", payable{"7"}); err != nil {
		t.Fatal(err)
	}
	s.says("GET", "/v1/workflows?is=completed", "", http.StatusOK, `"total":1`)
	s.says("POST", "/v1/erase/pay/a", "", http.StatusOK, `"found":true`)
	s.says("GET", "/v1/workflows?is=completed", "", http.StatusOK, `"total":0`)
	s.says("GET", "/v1/workflows?is=terminated", "", http.StatusOK, `"total":0`)
	s.says("GET", "/v1/workflows?is=erased", "", http.StatusOK, `"status":"terminated","condition":"erased"`)
	s.says("GET", "/v1/workflows?is=ended", "", http.StatusOK, `"total":1`)
	s.says("GET", "/v1/workflows/pay?status=terminated", "", http.StatusOK, `"id":"a"`)
	s.says("GET", "/v1/overview", "", http.StatusOK, `"condition":"erased","count":1`)
	endAll(t, s)
}

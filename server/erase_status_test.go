//go:build integration

package server

import (
	"net/http"
	"testing"

	"github.com/holdfast-io/holdfast"
)

// Goal: lists show of an erased run what docs/guide/reference/erasure.md says, and not how it had ended.

func TestErasedRunIsListedAsTerminatedAlthoughItHadCompleted(t *testing.T) {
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
	s.says("GET", "/v1/workflows?is=terminated", "", http.StatusOK, `"code":"erased"`)
	endAll(t, s)
}

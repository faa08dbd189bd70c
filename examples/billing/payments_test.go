//go:build integration

package main

import (
	"testing"

	"github.com/holdfast-io/holdfast/holdfasttest"
	"github.com/holdfast-io/holdfast/server"
)

func TestAppWithPaymentsFitsAServerAndTheSimulator(t *testing.T) {
	t.Setenv("PARTNER_SECRET", "demo")
	if _, err := server.New(server.Config{App: withPayments(service), DataDir: t.TempDir()}); err != nil {
		t.Fatal(err)
	}
	holdfasttest.Run(t, withPayments(service), thirteenMonths, holdfasttest.StartAt(start), holdfasttest.Seeds(1))
}

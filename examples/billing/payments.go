package main

import (
	"os"

	"github.com/holdfast-io/holdfast"
)

// withPayments lets the partner report late payments, if its secret is set.
func withPayments(billing *holdfast.App) *holdfast.App {
	if os.Getenv("PARTNER_SECRET") == "" {
		return billing
	}
	return holdfast.NewApp(billing.Name(), billing,
		holdfast.Webhook("partner", "stripe", "env:PARTNER_SECRET"),
		holdfast.Source("payments", holdfast.SourceRule{From: "hook/partner", To: Reported, Key: "data.invoice"}))
}

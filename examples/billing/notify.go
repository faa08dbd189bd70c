package main

import (
	"net/http"

	"github.com/holdfast-io/holdfast"
)

// Inbox has the notices of each customer, for their browsers and their servers.
var Inbox = holdfast.NewFeed[Notice]("inbox")

// routes lets customers follow their inbox. A proxy with a login must set X-Customer.
func routes(_ *holdfast.Client, api http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/feeds/inbox/{customer}", func(w http.ResponseWriter, r *http.Request) {
		if r.PathValue("customer") != r.Header.Get("X-Customer") {
			http.Error(w, "this inbox belongs to another customer", http.StatusForbidden)
			return
		}
		api.ServeHTTP(w, r)
	})
	return mux
}

// SetWebhook sends the further notices of a customer to their server, signed with the secret.
func SetWebhook(c *holdfast.ClientContext, customer, url, secret string) error {
	return Inbox.SetEndpoint(c, customer, holdfast.Endpoint{URL: url, Secret: secret})
}

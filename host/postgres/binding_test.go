//go:build integration

package postgres

import (
	"strings"
	"testing"
)

// The server of the tests has no TLS, and asks for no password.
func TestNodeRefusesAServerThatLacksARequiredProtection(t *testing.T) {
	for _, c := range []struct{ parameter, variable, value, want string }{
		{"channel_binding", "PGCHANNELBINDING", "require", "channel binding"},
		{"require_auth", "PGREQUIREAUTH", "scram-sha-256", "authentication"},
		{"sslcertmode", "PGSSLCERTMODE", "require", "certificate"},
	} {
		t.Run(c.parameter, func(t *testing.T) {
			wantRefusal := func(address string) {
				node, err := Open(t.Context(), Config{URL: address})
				if err == nil {
					must(t, node.Close())
				}
				if err == nil || !strings.Contains(err.Error(), c.want) {
					t.Errorf("%s: got %v, want an error with %q", address, err, c.want)
				}
			}
			wantRefusal(newURLInEachRun(t) + "&" + c.parameter + "=" + c.value)
			t.Setenv(c.variable, c.value)
			wantRefusal(newURLInEachRun(t))
		})
	}
}

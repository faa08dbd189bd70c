package table

import (
	"strings"
	"testing"

	"github.com/holdfast-io/holdfast/internal/base/pgclient"
)

// Goal: the invariants of the package. Method: batches by hand, and a real PostgreSQL.

func TestURLWithAPasswordIsRefusedAndNotRepeated(t *testing.T) {
	for _, address := range []string{"postgres://u:secret@127.0.0.1/d", "postgres://u@127.0.0.1/d?password=secret", "postgres://u:1/secret@127.0.0.1/d",
		"postgres://u:1#secret@127.0.0.1/d", "postgres://127.0.0.1/d?sslmode=wrong&sslpassword=secret"} {
		if _, err := Open(address, nil); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %v, want an error without the password", address, err)
		}
	}
}

func TestOtherMachinesNeedTLSUnlessItIsDisabled(t *testing.T) {
	for address, want := range map[string]bool{"db.invalid/d?sslmode=prefer": false, "db.invalid/d?sslmode=allow": false,
		"db.invalid/d?sslmode=disable": true, "127.0.0.1/d?sslmode=prefer": true} {
		d, err := pgclient.NewBroker("postgres://u@"+address, "test", nil)
		if err != nil {
			t.Fatal(err)
		}
		c, err := d.Config() // it does not connect
		if err != nil {
			t.Fatal(err)
		}
		if got := c.TLSConfig == nil || len(c.Fallbacks) > 0; got != want {
			t.Errorf("%s: got a way without TLS %t, want %t", address, got, want)
		}
	}
}

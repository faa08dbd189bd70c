//go:build integration

package table

import (
	"testing"

	testdb "github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
)

func TestSinkThatRequiresChannelBindingRefusesAServerWithoutTLS(t *testing.T) {
	address := testdb.ForTest(t).URL()
	for mode, want := range map[string]string{"prefer": "", "require": "channel binding"} {
		open, err := Open(address+"?channel_binding="+mode, nil)
		r := rig{T: t, open: open}
		r.want("", err)
		r.want(want, r.table("t", "s", 1).Check(t.Context(), texts))
	}
}

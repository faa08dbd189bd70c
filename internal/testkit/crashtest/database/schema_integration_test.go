//go:build integration

package database

import (
	"testing"

	"github.com/holdfast-io/holdfast/internal/testkit/fulltest"
)

func TestSchemaIsUsedBehindPgBouncer(t *testing.T) {
	fulltest.Slow(t, "starts PostgreSQL")
	s, err := NewSchema(t.Context(), ForTest(t).PoolerForTest(t)+"?connections=5", "test")
	if err != nil {
		t.Fatal(err)
	}
	conn, err := s.Connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	var got string
	if err := conn.QueryRow(t.Context(), `SELECT current_schema()`).Scan(&got); got != s.name {
		t.Errorf("got schema %q and %v, want %s", got, err, s.name)
	}
}

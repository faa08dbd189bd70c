package database

import (
	"errors"
	"testing"
)

func TestWrongAddressIsNotRepeated(t *testing.T) {
	for _, address := range []string{"postgres://127.0.0.1:1/prod?password=secret&sslmode=requir", "postgres://localhost:1/secret@127.0.0.1/prod"} {
		if _, err := NewSchema(t.Context(), address, "test"); !errors.Is(err, errAddress) {
			t.Errorf("%s: got %v, want %v", address, err, errAddress)
		}
	}
}

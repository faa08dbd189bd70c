package holdfast

import (
	"errors"
	"testing"

	"github.com/holdfast-io/holdfast/internal/msg"
)

func TestStoredAlreadyExistsIsAConflict(t *testing.T) {
	err := received(&msg.Error{Code: "already_exists", Class: msg.ClassConflict})
	if !errors.Is(err, ErrConflict) || !errors.Is(err, ErrAlreadyExists) || errors.Is(err, ErrCancelled) {
		t.Errorf("%v does not match exactly ErrConflict and ErrAlreadyExists", err)
	}
}

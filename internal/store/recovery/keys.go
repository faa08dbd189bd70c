package recovery

import (
	"errors"
	"fmt"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/engine/partition"
	"github.com/holdfast-io/holdfast/internal/msg"
)

// KeyCheck returns the error that a Recovery would return for a missing or wrong key.
type KeyCheck struct {
	Keys *keyring.Ring // may be nil
}

var _ host.KeyCheck = KeyCheck{}

// errChecked ends the reading of a frame after its first record.
var errChecked = errors.New("the record is checked")

// Frame implements host.KeyCheck.
func (c KeyCheck) Frame(f *host.Frame) (err error) {
	_ = new(partition.Reader).Read(f, func(_ msg.Position, record []byte) error { // a Recovery reports damage
		err = c.Slice(record)
		return errChecked
	})
	return err
}

// Slice implements host.KeyCheck.
func (c KeyCheck) Slice(slice []byte) error {
	if _, err := c.Keys.Decrypt(slice); err != nil {
		return fmt.Errorf("%w: %w", host.ErrIncompatible, err)
	}
	return nil
}

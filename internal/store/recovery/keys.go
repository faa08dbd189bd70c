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

// HasOldKey reports whether the oldest record of a log is plain, or encrypted with another key than the last one.
// It is false without keys.
func HasOldKey(log host.Log, keys *keyring.Ring) (isOld bool, err error) {
	if keys == nil {
		return false, nil
	}

	var reader partition.Reader
	for f, err := range log.Frames(log.Oldest()) {
		if err == nil {
			err = reader.Read(&f, func(_ msg.Position, record []byte) error {
				isOld = !keys.UsesLast(record)
				return errChecked
			})
		}
		if errors.Is(err, errChecked) {
			break
		}
		if err != nil {
			return false, fmt.Errorf("read the oldest record: %w", err)
		}
	}
	return isOld, nil
}

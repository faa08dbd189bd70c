package keyring

import (
	"encoding/json"
	"errors"
)

// ContentType implements holdfast.Codec.
func (*Ring) ContentType() string { return "application/vnd.holdfast.encrypted" }

// Marshal implements holdfast.Codec: it encrypts the JSON of a value.
func (r *Ring) Marshal(v any) ([]byte, error) {
	plain, err := json.Marshal(v)
	return r.Encrypt(nil, 0, plain), err
}

// Unmarshal implements holdfast.Codec.
func (r *Ring) Unmarshal(stored []byte, v any) error {
	if _, encrypted := PartitionOf(stored); !encrypted {
		return errors.New("the value is not encrypted")
	}
	plain, err := r.Decrypt(stored)
	if err != nil {
		return err
	}
	return json.Unmarshal(plain, v)
}

func (r *Ring) String() string { return "encryption keys" }

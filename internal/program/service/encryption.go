package service

import (
	"github.com/holdfast-io/holdfast/internal/base/keyring"
	"github.com/holdfast-io/holdfast/internal/program/service/shape"
)

// keys returns the encrypting codec of the app, or nil.
func (a *App) keys() (ring *keyring.Ring) {
	if len(a.Codecs) == 1 {
		ring, _ = a.Codecs[0].(*keyring.Ring)
	}
	return ring
}

func (v *validation) checkEncryption() {
	a := v.app
	if len(a.Codecs) > 0 && a.keys() == nil {
		v.mistake(a.At, "app %s: WithCodec is a part at most once, with an EncryptingCodec; other codecs belong to handles, except that of package protobuf", a.Name)
	}
	for _, k := range a.kinds() {
		if k.declaration != nil {
			v.checkPlain(a.At, k.declaration.Name, k.declaration.Codec)
		}
	}
}

// checkPlain refuses the encryption of one handle, whose values would stay readable in other places.
func (v *validation) checkPlain(at, name string, c shape.Codec) {
	if _, encrypts := c.(*keyring.Ring); encrypts {
		v.mistake(at, "%s: an EncryptingCodec covers the whole app; pass WithCodec to NewApp instead", name)
	} else if IsAppCodec(c) {
		v.mistake(at, "%s: the codec of package protobuf covers the whole app; pass WithCodec to NewApp instead", name)
	}
}

package byzantine

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"

	"github.com/holdfast-io/holdfast/replica"
	"github.com/holdfast-io/holdfast/replica/codec"
)

// Digest is a SHA-256 hash.
type Digest [sha256.Size]byte

// String returns the first digits, for traces.
func (d Digest) String() string { return hex.EncodeToString(d[:3]) }

// digestOf hashes a value with its purpose, so that a signature serves no other purpose.
func digestOf(purpose string, value any) Digest {
	encoded, err := codec.Append(append(append(make([]byte, 0, 128), purpose...), 0), value)
	if err != nil {
		panic(err) // the types of this package all have an encoding
	}
	return sha256.Sum256(encoded)
}

// Keys signs for one node, and verifies for all. Both are deterministic, and a signature for one
// log is not valid for another.
type Keys interface {
	Sign(d Digest) []byte
	Verify(signer replica.ID, d Digest, signature []byte) bool
}

var _, _ Keys = Ed25519{}, SimulatedKeys(0)

// Ed25519 is the Keys for real nodes.
type Ed25519 struct {
	Name    string // of the log; logs that share keys need different names
	Private ed25519.PrivateKey
	Public  map[replica.ID]ed25519.PublicKey
}

// Sign implements Keys.
func (k Ed25519) Sign(d Digest) []byte { return ed25519.Sign(k.Private, append(d[:], k.Name...)) }

// Verify implements Keys.
func (k Ed25519) Verify(signer replica.ID, d Digest, signature []byte) bool {
	key := k.Public[signer]
	return len(key) == ed25519.PublicKeySize && ed25519.Verify(key, append(d[:], k.Name...), signature)
}

// SimulatedKeys is the Keys of the node with this ID in a simulation. They cost almost nothing
// and protect nothing: a simulated liar must keep to its own.
type SimulatedKeys replica.ID

// Sign implements Keys.
func (k SimulatedKeys) Sign(d Digest) []byte {
	return binary.BigEndian.AppendUint64(nil, binary.BigEndian.Uint64(d[:])+uint64(k))
}

// Verify implements Keys.
func (SimulatedKeys) Verify(signer replica.ID, d Digest, signature []byte) bool {
	return bytes.Equal(signature, SimulatedKeys(signer).Sign(d))
}

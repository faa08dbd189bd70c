// Package keyring encrypts the records and checkpoints of a server with AES-256-GCM.
//
// An encrypted value is a header, a random nonce, the ciphertext and its tag. The header is
// authenticated: a zero byte, the partition in two bytes, the length of the key's id in one, the
// id, and a salt. The cipher's key is derived from the salt and the named key by HKDF-SHA256.
// If the top bit of the partition is set, the header ends with a stamp: the index and the time of a
// record, in eight bytes each.
//
// Invariants:
//
//  1. No plain record or slice begins with a zero byte, so data from before the encryption stays
//     readable.
//  2. A derived key encrypts at most usesMax values.
//  3. A nil *Ring encrypts nothing, and refuses encrypted values.
package keyring

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
)

const (
	keyBytes   = 32
	saltBytes  = 16
	idOffset   = 4
	stampBit   = 1 << 15
	stampBytes = 16
	// usesMax keeps the probability of two equal nonces below 2^-40.
	usesMax = 1 << 28
	// ciphersMax limits the cache of derived keys. Each start of a process makes one.
	ciphersMax = 256
)

// Ring has keys by id, and encrypts with the last one. It is safe for concurrent use.
type Ring struct {
	keys    map[string][]byte
	last    string
	current atomic.Pointer[derived]

	mutex   sync.Mutex
	ciphers map[string]cipher.AEAD // by id and salt
}

type derived struct {
	cipher.AEAD
	name []byte // id and salt
	uses atomic.Int64
}

// RandomOverhead is the size of the header, nonce and tag with a Random ring.
const RandomOverhead = idOffset + saltBytes + 12 + 16

// Random returns a ring with a key that ends with the process.
func Random() *Ring { return &Ring{keys: map[string][]byte{"": random(keyBytes)}} }

func random(bytes int) []byte {
	b := make([]byte, bytes)
	rand.Read(b)
	return b
}

func derive(key, salt []byte) cipher.AEAD {
	secret, _ := hkdf.Key(sha256.New, key, salt, "holdfast data 1", keyBytes) // these fail only for other sizes
	block, _ := aes.NewCipher(secret)
	gcm, _ := cipher.NewGCMWithRandomNonce(block)
	return gcm
}

// Encrypt returns a value of a partition in its stored form. It may use the memory of buffer.
func (r *Ring) Encrypt(buffer []byte, partition uint16, plain []byte) []byte {
	return r.encrypt(buffer, partition, nil, plain)
}

// EncryptRecord is Encrypt for a record. Its index and time stay readable, because backups have no keys.
func (r *Ring) EncryptRecord(buffer []byte, partition uint16, index uint64, time int64, plain []byte) []byte {
	var stamp [stampBytes]byte
	binary.BigEndian.PutUint64(stamp[:], index)
	binary.BigEndian.PutUint64(stamp[8:], uint64(time))
	return r.encrypt(buffer, partition|stampBit, stamp[:], plain)
}

func (r *Ring) encrypt(buffer []byte, partition uint16, stamp, plain []byte) []byte {
	if r == nil {
		return plain
	}
	d := r.current.Load()
	for d == nil || d.uses.Add(1) > usesMax {
		salt := random(saltBytes)
		d = &derived{AEAD: derive(r.keys[r.last], salt), name: append([]byte(r.last), salt...)}
		r.current.Store(d)
	}
	header := append(append(buffer[:0], 0, byte(partition>>8), byte(partition), byte(len(r.last))), d.name...)
	header = append(header, stamp...)
	return d.Seal(header, nil, plain, header)
}

// PartitionOf reports whether a value is encrypted, and returns its partition if so.
func PartitionOf(stored []byte) (partition uint16, encrypted bool) {
	if len(stored) < idOffset || stored[0] != 0 {
		return 0, false
	}
	return binary.BigEndian.Uint16(stored[1:]) &^ stampBit, true
}

// offsets returns the ends of the salt and of the header of an encrypted value.
func offsets(stored []byte) (saltEnd, end int) {
	saltEnd = idOffset + int(stored[idOffset-1]) + saltBytes
	if binary.BigEndian.Uint16(stored[1:])&stampBit == 0 {
		return saltEnd, saltEnd
	}
	return saltEnd, saltEnd + stampBytes
}

// UsesLast reports whether a stored value is encrypted with the last key.
func (r *Ring) UsesLast(stored []byte) bool {
	if _, encrypted := PartitionOf(stored); !encrypted {
		return false
	}
	saltEnd, _ := offsets(stored)
	return len(stored) >= saltEnd && string(stored[idOffset:saltEnd-saltBytes]) == r.last
}

// StampOf returns the index and the time of a record that PartitionOf reports as encrypted.
func StampOf(stored []byte) (index uint64, time int64, err error) {
	begin, end := offsets(stored)
	if begin == end || len(stored) < end {
		return 0, 0, errors.New("an encrypted record has no readable time: move the data with holdfast key rewrite")
	}
	return binary.BigEndian.Uint64(stored[begin:]), int64(binary.BigEndian.Uint64(stored[begin+8:])), nil
}

// Decrypt returns the plain form of a stored value.
func (r *Ring) Decrypt(stored []byte) ([]byte, error) {
	if _, encrypted := PartitionOf(stored); !encrypted {
		return stored, nil
	}
	saltEnd, end := offsets(stored)
	if len(stored) < end {
		return nil, errors.New("an encrypted value is shorter than its header")
	}
	id := string(stored[idOffset : saltEnd-saltBytes])
	if r == nil || r.keys[id] == nil {
		return nil, fmt.Errorf("the data is encrypted with the key %q: name a file that has it (--encryption-keys)", id)
	}
	plain, err := r.cipher(id, stored[idOffset:saltEnd]).Open(nil, nil, stored[end:], stored[:end])
	if err != nil {
		return nil, fmt.Errorf("the key %q does not decrypt the data: use the file that was used for it", id)
	}
	return plain, nil
}

func (r *Ring) cipher(id string, name []byte) cipher.AEAD {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if r.ciphers == nil || len(r.ciphers) > ciphersMax {
		r.ciphers = map[string]cipher.AEAD{}
	}
	if r.ciphers[string(name)] == nil {
		r.ciphers[string(name)] = derive(r.keys[id], name[len(id):])
	}
	return r.ciphers[string(name)]
}

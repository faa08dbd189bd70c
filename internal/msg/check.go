package msg

import (
	"crypto/sha256"
	"encoding/binary"
	"strings"
	"unicode/utf8"
)

// Limits of keys and names.
const (
	KeyBytesMax  = 1024
	NameBytesMax = 128
)

// ValidKey returns an *Error with CodeInvalidArgument if an entity cannot have the key. A
// key is 1 to KeyBytesMax bytes of UTF-8, and not "." or "..", which are directories in
// URLs.
func ValidKey(key string) error {
	switch {
	case key == "":
		return Invalid("the key is empty; a key is 1 to %d bytes of UTF-8", KeyBytesMax)
	case len(key) > KeyBytesMax:
		return Invalid("the key is %d bytes long; a key is 1 to %d bytes of UTF-8", len(key), KeyBytesMax)
	case key == "." || key == "..":
		return Invalid(`the key is %q; "." and ".." have a meaning of their own in URLs: choose another key`, key)
	case !isShortASCII(key) && !utf8.ValidString(key):
		return Invalid("the key %.64q is not UTF-8; write binary keys as text, for example in hexadecimal", key)
	}
	return nil
}

// shortKeyBytes is the length from which utf8.ValidString gains by reading whole words.
const shortKeyBytes = 24

// isShortASCII reports whether a key is ASCII, and has at least one byte but fewer than shortKeyBytes.
// Every request passes here, so it reads a few words that may overlap, and needs no loop.
func isShortASCII(key string) bool {
	const highBits = 0x8080_8080_8080_8080
	text := []byte(key)
	words := binary.LittleEndian

	switch n := len(text); {
	case n == 0 || n >= shortKeyBytes:
		return false
	case n >= 8:
		return (words.Uint64(text)|words.Uint64(text[(n-8)/2:])|words.Uint64(text[n-8:]))&highBits == 0
	case n >= 4:
		return uint64(words.Uint32(text)|words.Uint32(text[n-4:]))&highBits == 0
	default:
		return text[0]|text[n/2]|text[n-1] < utf8.RuneSelf
	}
}

// ValidName returns an *Error with CodeInvalidArgument if a kind or a handler cannot have
// the name. A name is 1 to NameBytesMax ASCII letters, digits, "_", "-" and ".", and not
// "." or "..".
func ValidName(name string) error {
	const rule = `a name is 1 to %d of the characters A-Z a-z 0-9 _ - .`
	switch at := strings.IndexFunc(name, func(r rune) bool { return !nameCharacter(r) }); {
	case name == "":
		return Invalid("the name is empty; "+rule, NameBytesMax)
	case len(name) > NameBytesMax:
		return Invalid("the name is %d bytes long; "+rule, len(name), NameBytesMax)
	case name == "." || name == "..":
		return Invalid(`the name is %q; "." and ".." have a meaning of their own in URLs: choose another name`, name)
	case at >= 0:
		r, _ := utf8.DecodeRuneInString(name[at:])
		return Invalid("the name %q contains %q; "+rule, name, r, NameBytesMax)
	}
	return nil
}

func nameCharacter(r rune) bool {
	return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || r == '_' || r == '-' || r == '.'
}

// FingerprintOf returns the first bytes of the SHA-256 of the parts. The length of each
// part precedes it, so that different lists of parts have different hashes.
func FingerprintOf[T ~string | ~[]byte](parts ...T) (f Fingerprint) {
	// The buffer on the stack avoids allocations, and calls for short parts.
	var buffer [512]byte
	digest := sha256.New()
	used := 0
	for _, part := range parts {
		if used > len(buffer)-8 {
			digest.Write(buffer[:used])
			used = 0
		}
		binary.BigEndian.PutUint64(buffer[used:], uint64(len(part)))
		used += 8
		for rest := part; len(rest) > 0; {
			if used == len(buffer) {
				digest.Write(buffer[:])
				used = 0
			}
			copied := copy(buffer[used:], rest)
			used += copied
			rest = rest[copied:]
		}
	}
	digest.Write(buffer[:used])
	var sum [sha256.Size]byte
	copy(f[:], digest.Sum(sum[:0]))
	return f
}

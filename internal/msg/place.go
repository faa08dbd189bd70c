package msg

import "strings"

// This file has the names of places (docs/adr/0262). A place is a part of a pool, and its name is "pool/place".

// PoolOf returns the pool of a name, which is that of a pool or of a place.
func PoolOf(name string) string {
	pool, _, _ := strings.Cut(name, "/")
	return pool
}

// IsPlace reports whether a name is that of a place, and not of a whole pool.
func IsPlace(name string) bool { return strings.Contains(name, "/") }

// ValidPool returns an error unless a name is that of a pool or of a place.
func ValidPool(name string) error {
	pool, place, hasPlace := strings.Cut(name, "/")
	if len(name) > NameBytesMax || ValidName(pool) != nil || (hasPlace && ValidName(place) != nil) {
		return Invalid("write POOL or POOL/PLACE, with at most %d bytes in all; each name consists of A-Z a-z 0-9 _ - .", NameBytesMax)
	}
	return nil
}

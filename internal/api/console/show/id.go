package show

import (
	"crypto/sha256"
	"fmt"
	"strconv"
	"strings"
)

// This file shows keys and ids so that two different ones never look the same.

const (
	// idRunesMax is the length of an id that fits into a table, and nameRunesMax that of one in a heading.
	idRunesMax   = 40
	nameRunesMax = 120
	// digestBytes is the size of the hash that stands for the middle of a long id.
	digestBytes = 3
)

// Exact returns an id, in quotes and with escapes if a page would hide a part of it.
func Exact(id string) string {
	hasHiddenSpace := strings.TrimSpace(id) != id || strings.Contains(id, "  ")
	hasHiddenRune := strings.ContainsFunc(id, func(r rune) bool { return !strconv.IsPrint(r) })
	if !hasHiddenSpace && !hasHiddenRune && !strings.HasPrefix(id, `"`) {
		return id
	}
	return strings.ReplaceAll(strconv.Quote(id), "  ", ` \x20`)
}

// ID is Exact for a table. It replaces the middle of a long id with a hash.
func ID(id string) string { return shortenID(id, idRunesMax) }

// Name is ID for a heading.
func Name(id string) string { return shortenID(id, nameRunesMax) }

func shortenID(id string, runesMax int) string {
	runes := []rune(Exact(id))
	if len(runes) <= runesMax {
		return string(runes)
	}
	digest := sha256.Sum256([]byte(id))
	kept := runesMax/2 - digestBytes - 1
	return fmt.Sprintf("%s…%x…%s", string(runes[:kept]), digest[:digestBytes], string(runes[len(runes)-kept:]))
}

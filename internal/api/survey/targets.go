package survey

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// This file lets an action take only the rows that its dry run has counted (docs/adr/0263).

const (
	// tokenPrefix keeps the token of no rows from being empty, which could be taken for no token.
	tokenPrefix = "rows-"
	// hashBytes is the size of a row in a token. With targetsMax rows, a stranger passes once in 70 trillion times.
	hashBytes = 8
	// firstMax bounds the rows that a selection names for people.
	firstMax = 10
)

// TokenBytesMax is the length of the token of the most rows that an action takes.
const TokenBytesMax = len(tokenPrefix) + targetsMax*hashBytes*4/3 + 1

// Targets selects the rows of an action.
type Targets struct {
	msg.Survey
	Only    RowSet // not nil: leave out the rows that it lacks
	Selects bool   // the result has an answer.Selection

	selectsRefused bool // that has the rows whose action fails, too
}

// RowSet is a set of rows. It keeps only a hash of each place, whose time tells a run from the one that replaces it.
type RowSet map[uint64]struct{}

// ParseRowSet returns the rows of the token of an answer.Selection, and reports whether it is one.
func ParseRowSet(token string) (RowSet, bool) {
	text, hasPrefix := strings.CutPrefix(token, tokenPrefix)
	hashes, err := base64.RawURLEncoding.DecodeString(text)
	if !hasPrefix || err != nil || len(hashes)%hashBytes != 0 {
		return nil, false
	}

	set := make(RowSet, len(hashes)/hashBytes)
	for hash := range slices.Chunk(hashes, hashBytes) {
		set[binary.BigEndian.Uint64(hash)] = struct{}{}
	}
	return set, true
}

func (s RowSet) lacks(row msg.Row) bool {
	_, found := s[hashOf(&row.Place)]
	return !found
}

func hashOf(p *msg.Place) uint64 {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %q %q %q", int64(p.Time), p.Ref.Kind, p.Ref.Key, p.Name))
	return binary.BigEndian.Uint64(sum[:])
}

// selectionOf returns the selection of some rows. It sorts them.
func selectionOf(rows []*msg.Place) *answer.Selection {
	slices.SortFunc(rows, (*msg.Place).Compare)
	s := &answer.Selection{Count: len(rows), First: []answer.Target{}}
	hashes := make([]byte, 0, len(rows)*hashBytes)
	for n, row := range rows {
		hashes = binary.BigEndian.AppendUint64(hashes, hashOf(row))
		if n < firstMax {
			s.First = append(s.First, answer.Target{Kind: row.Ref.Kind, Key: row.Ref.Key})
		}
	}
	s.Token = tokenPrefix + base64.RawURLEncoding.EncodeToString(hashes)
	return s
}

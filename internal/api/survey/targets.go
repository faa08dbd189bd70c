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

// This file lets an action take only the rows that its dry run has counted
// (docs/design/console.md#an-action-names-what-its-question-showed).

const (
	// tokenPrefix keeps the token of no rows from being empty, which could be taken for no token.
	tokenPrefix = "rows-"
	// hashBytes is the size of a row in a token. With targetsMax rows, a stranger passes once in 70 trillion times.
	hashBytes = 8
	// firstMax bounds the rows that a selection names for people.
	firstMax = 10
	// namesBytesMax bounds the names in a token, but for the last one. They are those of about 2,500 runs with UUIDs.
	// The token needs them because a row that has changed is in no survey of the action.
	namesBytesMax = 128 << 10
)

// The fields of a token.
const (
	fieldName   = 1 // one for each of the oldest rows
	fieldHashes = 2
)

// TokenBytesMax bounds the token of the most rows that an action takes. The last name has less than twice the longest key.
const TokenBytesMax = len(tokenPrefix) + (targetsMax*hashBytes+namesBytesMax+2*msg.KeyBytesMax)*4/3

// Targets selects the rows of an action.
type Targets struct {
	msg.Survey
	Only    *RowSet // not nil: leave out the rows that it lacks
	Selects bool    // the result has an answer.Selection

	selectsRefused bool // that has the rows whose action fails, too
}

// RowSet is a set of rows. It keeps a hash of each place, whose time tells a run from the one that replaces it.
type RowSet struct {
	hashes []uint64        // the oldest row first
	names  []answer.Target // of the first hashes
}

// ParseRowSet returns the rows of the token of an answer.Selection, and reports whether it is one.
func ParseRowSet(token string) (*RowSet, bool) {
	text, hasPrefix := strings.CutPrefix(token, tokenPrefix)
	body, err := base64.RawURLEncoding.DecodeString(text)
	if !hasPrefix || err != nil {
		return nil, false
	}

	set := new(RowSet)
	var hashes []byte
	d := msg.NewDecoder("selection", body)
	for d.Next() {
		switch d.Field() {
		case fieldHashes:
			hashes = d.View()
		case fieldName:
			ref := d.Ref()
			set.names = append(set.names, answer.Target{Kind: ref.Kind, Key: ref.Key})
		default:
			return nil, false
		}
	}
	if d.Err() != nil || len(hashes)%hashBytes != 0 || len(set.names) > len(hashes)/hashBytes {
		return nil, false
	}

	for hash := range slices.Chunk(hashes, hashBytes) {
		set.hashes = append(set.hashes, binary.BigEndian.Uint64(hash))
	}
	return set, true
}

// keep returns the rows that are in the set, and notes in a result those of the set that are missing.
func (s *RowSet) keep(rows []msg.Row, result *answer.Bulk) []msg.Row {
	isFound := make(map[uint64]bool, len(s.hashes))
	for _, hash := range s.hashes {
		isFound[hash] = false
	}
	rows = slices.DeleteFunc(rows, func(row msg.Row) bool {
		hash := hashOf(&row.Place)
		_, isInSet := isFound[hash]
		if isInSet {
			isFound[hash] = true
		}
		return !isInSet
	})

	result.Matched, result.Changed = len(rows), len(isFound)-len(rows)
	for n, name := range s.names {
		if !isFound[s.hashes[n]] && len(result.ChangedRows) < failuresMax {
			result.ChangedRows = append(result.ChangedRows, name)
		}
	}
	return rows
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
	var names []byte
	for n, row := range rows {
		hashes = binary.BigEndian.AppendUint64(hashes, hashOf(row))
		if len(names) < namesBytesMax {
			names = msg.AppendRefElement(names, fieldName, &row.Ref)
		}
		if n < firstMax {
			s.First = append(s.First, answer.Target{Kind: row.Ref.Kind, Key: row.Ref.Key})
		}
	}
	s.Token = tokenPrefix + base64.RawURLEncoding.EncodeToString(msg.AppendBytesField(names, fieldHashes, hashes))
	return s
}

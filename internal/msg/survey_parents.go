package msg

import (
	"encoding/binary"
	"sort"
)

// starterBytes is the size of a Starter in Survey.Parents.
const starterBytes = 8

// SetParents restricts a survey to the ids for which StarterOf returns one of some sorted starters.
func (s *Survey) SetParents(sorted []Starter) {
	var b []byte
	for _, starter := range sorted {
		b = binary.BigEndian.AppendUint64(b, uint64(starter))
	}
	s.Parents = string(b)
}

// SelectsParent reports whether a run passes the filter Parents.
func (s *Survey) SelectsParent(run Ref) bool {
	if s.Parents == "" {
		return true
	}
	wanted, count := StarterOf(run), len(s.Parents)/starterBytes
	at := func(n int) Starter {
		return Starter(binary.BigEndian.Uint64([]byte(s.Parents[n*starterBytes:][:starterBytes])))
	}
	n := sort.Search(count, func(n int) bool { return at(n) >= wanted })
	return n < count && at(n) == wanted
}

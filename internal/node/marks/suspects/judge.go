package suspects

import (
	"cmp"
	"slices"

	"github.com/holdfast-io/holdfast/internal/base/sorting"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/node/marks"
)

// CompanyMax is the number of processes in a row after which an input is blamed even if
// others were always in progress too. It is needed for an input that crashes its process
// only after the gate has opened again; faster ones are found earlier
// (TestCulpritIsFound).
const CompanyMax = 8

// deathsMax is the largest count of deaths, a multiple of CompanyMax.
const deathsMax = 31 * CompanyMax

// Suspect is an input that was in progress when its process ended.
type Suspect struct {
	Partition msg.Partition
	Input     msg.Fingerprint
	Deaths    uint8 // processes in a row that have ended while it was in progress
}

// Judge returns the suspects among the runs that were in progress when a process ended, in
// the order in which a Gate tries them, and the inputs to blame in each partition.
func Judge(found []marks.Found) (suspects []Suspect, blamed map[msg.Partition][]msg.Fingerprint) {
	places := map[msg.Fingerprint]int{}
	for _, f := range accused(found) {
		deaths := min(f.Trial.Deaths, deathsMax-1) + 1
		if place, known := places[f.Input]; known { // equal requests without identity
			suspects[place].Deaths = max(suspects[place].Deaths, deaths)
			continue
		}
		places[f.Input] = len(suspects)
		suspects = append(suspects, Suspect{f.Partition, f.Input, deaths})
	}
	blamed = map[msg.Partition][]msg.Fingerprint{}
	for _, s := range suspects {
		if alone := len(suspects) == 1; alone || s.Deaths%CompanyMax == 0 {
			blamed[s.Partition] = append(blamed[s.Partition], s.Input)
		}
	}
	return suspects, blamed
}

// accused returns the runs that may have ended the process, the latest first, because a
// culprit usually ends its process soon after its start. If the latest runs were on trial,
// the runs from before the search are not accused, because they had run for some time.
func accused(found []marks.Found) []marks.Found {
	found = slices.Clone(found)
	sorting.Slice(found, func(a, b marks.Found) int {
		return cmp.Or(cmp.Compare(b.Trial.Series, a.Trial.Series), cmp.Compare(int32(b.Began-a.Began), 0))
	})
	if len(found) == 0 || !tried(found[0].Trial.Series) {
		return found
	}
	search := found[0].Trial.Series / groupsMax
	return slices.DeleteFunc(found, func(f marks.Found) bool {
		return f.Trial.Series/groupsMax != search || !tried(f.Trial.Series)
	})
}

//go:build integration

package server

import (
	"maps"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast"
)

// From 0.7.0 on, each release extends the application of the golden data in a file that is named after its version.
// Several releases share a format, so the JSON file beside the data lists the additions that the data has.

// addition stores the things that a release is the first to store. Only data of format 7 or later has additions.
type addition struct {
	app    func(*pier) *holdfast.App
	fill   func(stevedore)
	finish func(stevedore) // checks the data of fill, and continues it
}

// additions has a key for each version. Each file registers itself.
var additions = map[string]addition{}

// additionsNote is the name of the list in the JSON file.
const additionsNote = "additions"

// chooseAdditions gives new data all additions.
func (p *pier) chooseAdditions() {
	chosen := logbook{}
	for _, release := range slices.Sorted(maps.Keys(additions)) {
		chosen[release] = "written"
		p.additions = append(p.additions, additions[release])
	}
	p.note(additionsNote, chosen)
}

// findAdditions selects the additions that golden data has.
func (p *pier) findAdditions(t *testing.T) {
	t.Helper()
	for _, release := range slices.Sorted(maps.Keys(p.noted(additionsNote))) {
		a, ok := additions[release]
		if !ok {
			t.Fatalf("the data has the addition of %s, which this build lacks", release)
		}
		p.additions = append(p.additions, a)
	}
}

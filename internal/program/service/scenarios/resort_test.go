//go:build integration

package scenarios

import (
	"net/http"
	"testing"

	"github.com/holdfast-io/holdfast"
)

func TestMigrateEntryConvertsAFieldThatChangesItsSort(t *testing.T) {
	type inSlice struct{ Items []int }
	lazyMap := shelfApp(holdfast.EntityOptions[inMap]{Version: 1, MigrateEntry: timesHundred})
	for name, c := range map[string]struct {
		apps         []*holdfast.App
		stored, want string
	}{
		"a Go map": {[]*holdfast.App{shelfApp(holdfast.EntityOptions[inGoMap]{}), lazyMap}, `{"a":5}`, `{"a":500}`},
		"a slice": {[]*holdfast.App{shelfApp(holdfast.EntityOptions[inSlice]{}),
			shelfApp(holdfast.EntityOptions[inList]{Version: 1, MigrateEntry: timesHundred})}, `[5,6]`, `[500,600]`},
		"a Go map again": {[]*holdfast.App{shelfApp(holdfast.EntityOptions[inGoMap]{}), lazyMap,
			shelfApp(holdfast.EntityOptions[inGoMap]{Version: 2, MigrateEntry: timesHundred})}, `{"a":5}`, `{"a":500}`},
		"always a Go map": {[]*holdfast.App{shelfApp(holdfast.EntityOptions[inGoMap]{}),
			shelfApp(holdfast.EntityOptions[inGoMap]{Version: 1, MigrateEntry: timesHundred})}, `{"a":5}`, `{"a":5}`},
	} {
		t.Run(name, func(t *testing.T) {
			deployed(t, func(d *deployment) {
				d.deploy(c.apps[0])
				d.does(patchShelf + `{"Items":` + c.stored + `}`)
				for _, app := range c.apps[1:] {
					d.deploy(app)
				}
				d.wantShelf(`{"Items":` + c.want + `}`)
			})
		})
	}
}

func TestMigrateEntryConvertsEntriesFromOnCreateForAGoMap(t *testing.T) {
	deployed(t, func(d *deployment) {
		d.deploy(shelfApp(holdfast.EntityOptions[inMap]{OnCreate: func(*holdfast.InitContext) (s inMap, _ error) {
			s.Items.Put("a", 5)
			return s, nil
		}}))
		d.want(patchShelf+"7", http.StatusInternalServerError) // it fails after OnCreate, so the entries stay in the root
		d.deploy(shelfApp(holdfast.EntityOptions[inGoMap]{Version: 1, MigrateEntry: timesHundred,
			OnCreate: func(*holdfast.InitContext) (inGoMap, error) { return inGoMap{}, nil }}))
		d.wantShelf(`{"Items":{"a":500}}`)
	})
}
